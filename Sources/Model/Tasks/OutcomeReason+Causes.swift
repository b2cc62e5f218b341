extension OutcomeReason {
    /// The causes that code acts on; each ends in a detail for people.
    package enum Cause: Hashable, Sendable {
        /// The attempt ran for longer than this limit.
        case timedOut(String)
        /// Memory ran out, and the node has this to add.
        case outOfMemory(String)
        /// No node could supply the task's inputs.
        case inputsMissing(String)
        /// No node could supply the image with this short digest.
        case imageMissing(digest: String, String)
        /// A member of an array was canceled alone, before it started.
        case memberCanceled(String)

        /// The cause of an attempt that ran for longer than a spec allows.
        package init(timeoutOf spec: TaskSpec) {
            self = .timedOut("\(spec.timeout?.seconds ?? 0) s")
        }

        /// The stored wording, which must not change.
        package var text: String {
            switch self {
            case .timedOut(let limit): "used up its run time of \(limit)"
            case .outOfMemory(let detail): "out of memory: \(detail)"
            case .inputsMissing(let detail): "could not fetch the task's input files: \(detail)"
            case .imageMissing(let image, let detail): "the image \(image) can't be had: \(detail)"
            case .memberCanceled(let detail): "canceled while it waited: \(detail)"
            }
        }

        /// The wording for users; clients find causes in it, so all but an image's stay as stored.
        package var message: String {
            switch self {
            case .timedOut, .outOfMemory, .inputsMissing, .memberCanceled: text
            case .imageMissing(let image, let detail): "could not fetch image \(image): \(detail)"
            }
        }
    }

    /// Why runs of a schedule are skipped.
    package enum Skip: String, CaseIterable, Sendable {
        /// They were due while the schedule was paused.
        case paused
        /// An earlier run had not ended.
        case overlap
        /// A later run became due before they could start.
        case missed
        /// The schedule's deadline passed before the run could start.
        case deadline
        /// The schedule was removed; this covers all later runs.
        case removed

        /// The stored wording: a node starts the later runs unless it finds exactly this.
        fileprivate var text: String {
            switch self {
            case .paused: "skipped (paused): the schedule was paused"
            case .overlap: "skipped (overlap): an earlier run had not ended"
            case .missed: "skipped (missed): no node started it before the next run was due"
            case .deadline: "skipped (deadline): no node started it in time"
            case .removed: "skipped (removed): the schedule was removed"
            }
        }
    }

    /// That an attempt's program was stopped for another task.
    package struct Preempted: Hashable, Sendable {
        /// The task or array that got the room.
        package let task: TaskID
        /// How often the victim has been preempted, this time included; such attempts are not in its count.
        package let count: UInt32

        fileprivate static let start = "preempted for "

        /// Makes a preemption.
        package init(for task: TaskID, count: UInt32) {
            self.task = task
            self.count = count
        }

        /// The stored wording, which must not change.
        package var text: String {
            "\(Self.start)\(task)" + (count > 1 ? " (\(count) preemptions so far)" : "")
        }
    }

    /// The preemption that ended the attempt, if one did; a note may follow it.
    package var preempted: Preempted? {
        guard bytes.starts(with: Preempted.start.utf8) else { return nil }
        let words = text.prefix { $0 != ";" }.split(separator: " ").dropFirst(2)
        let count = words.dropFirst().first.flatMap { UInt32($0.dropFirst()) } ?? 1
        return words.first.flatMap { TaskID($0) }.map { Preempted(for: $0, count: count) }
    }

    /// The reason of a run that is skipped, with so many runs after it.
    package init(skip: Skip, laterRuns: UInt64) {
        self.init(skip.text + (laterRuns > 0 ? "; later runs skipped with it: \(laterRuns)" : ""))
    }

    /// What users are shown.
    package var message: String { cause?.message ?? text }

    /// The cause; `nil` when the text is only for people.
    package var cause: Cause? {
        let text = self.text
        guard !text.isEmpty else { return nil }
        let digest = String(text.split(separator: " ").dropFirst(2).first ?? "")
        let image = { Cause.imageMissing(digest: digest, $0) }
        for make in [
            Cause.timedOut, Cause.outOfMemory, Cause.inputsMissing, Cause.memberCanceled, image,
        ] {
            let start = make("").text
            if text.hasPrefix(start) { return make(String(text.dropFirst(start.count))) }
        }
        return nil
    }

    /// The skip that this is, if it is one byte for byte.
    package var skip: (cause: Skip, laterRuns: UInt64)? {
        guard let cause = Skip.allCases.first(where: { bytes.starts(with: $0.text.utf8) })
        else { return nil }
        let later = text.split(separator: " ").last.flatMap { UInt64($0) } ?? 0
        return self == OutcomeReason(skip: cause, laterRuns: later) ? (cause, later) : nil
    }

    /// Whether an exit is the runner's or the runtime's for a missing program, not a program's own.
    package func isProgramMissing(exitCode: Int32?) -> Bool {
        exitCode == 127 && text.contains("not found")
    }
}

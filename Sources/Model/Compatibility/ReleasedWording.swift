/// The text that released versions store for a cause; they parse it, so it must not change.
///
/// Only code in the `Compatibility` folders parses such texts (`Docs/Internals/Decisions/0069`).
extension OutcomeReason.Cause {
    private static let preemption = "preempted for "
    private static let requeue = "requeued by the job itself, for restart "

    /// The cause's text as released versions store it.
    package var text: String {
        switch self {
        case .timedOut(let limit): "used up its run time of \(limit)"
        case .outOfMemory(let detail): "out of memory: \(detail)"
        case .inputsMissing(let detail): "could not fetch the task's input files: \(detail)"
        case .imageMissing(let image, let detail): "the image \(image) can't be had: \(detail)"
        case .volumeMissing(let detail): "left to other nodes: \(detail)"
        case .memberCanceled(let detail): "canceled while it waited: \(detail)"
        case .wrongResult(let detail): "its program exited with 0, but \(detail)"
        case .preempted(let task, let count, let note):
            "\(Self.preemption)\(task)\(count > 1 ? " (\(count) preemptions so far)" : "")\(note)"
        case .requeued(let restarts, let note): "\(Self.requeue)\(restarts)\(note)"
        case .skipped(let skip, let later):
            skip.text + (later > 0 ? "; later runs skipped with it: \(later)" : "")
        }
    }

    /// Parses a stored text or an API reason; `nil` if it is free text with no typed cause.
    package init?(text: String) {
        guard
            let cause = Self.withDetail(text) ?? Self.preempted(text) ?? Self.requeued(text)
                ?? Self.skipped(text)
        else { return nil }
        self = cause
    }

    private static func withDetail(_ text: String) -> Self? {
        let digest = String(text.split(separator: " ", maxSplits: 3).dropFirst(2).first ?? "")
        let image = { Self.imageMissing(digest: digest, $0) }
        for make in [
            timedOut, outOfMemory, inputsMissing, volumeMissing, memberCanceled, wrongResult, image,
        ] {
            let start = make("").text
            if text.hasPrefix(start) { return make(String(text.dropFirst(start.count))) }
        }
        return nil
    }

    private static func preempted(_ text: String) -> Self? {
        guard text.utf8.starts(with: preemption.utf8) else { return nil }
        let words = text.prefix { $0 != ";" }.split(separator: " ").dropFirst(2)
        let count = words.dropFirst().first.flatMap { UInt32($0.dropFirst()) } ?? 1
        return words.first.flatMap { TaskID($0) }.map {
            .preempted(for: $0, count: count, note: String(text.drop { $0 != ";" }))
        }
    }

    private static func requeued(_ text: String) -> Self? {
        guard text.utf8.starts(with: requeue.utf8) else { return nil }
        return UInt32(text.dropFirst(requeue.count).prefix { $0 != ";" }).map {
            .requeued(restarts: $0, note: String(text.drop { $0 != ";" }))
        }
    }

    /// Parses why a scheduled run was skipped.
    ///
    /// Matching is strict, since a false match could skip later runs.
    private static func skipped(_ text: String) -> Self? {
        guard
            let skip = OutcomeReason.Skip.allCases.first(where: {
                text.utf8.starts(with: $0.text.utf8)
            })
        else { return nil }
        let cause = skipped(
            skip, laterRuns: text.split(separator: " ").last.flatMap { UInt64($0) } ?? 0)
        return cause.text.utf8.elementsEqual(text.utf8) ? cause : nil
    }
}

extension OutcomeReason.Skip {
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

/// Errors that released versions identify only by their text.
package enum ReleasedError: Sendable {
    /// The runner or runtime found no program, as opposed to a program exiting with 127.
    case programMissing
    /// The task has no standard input, or it is closed.
    case noInput

    /// Whether `message` reports this error.
    package func isSaid(by message: String) -> Bool {
        switch self {
        case .programMissing: message.contains("not found")
        case .noInput: message.contains("input")
        }
    }
}

/// A remark in an attempt's stored reason; nodes and clients recognize it by its text.
package enum AttemptFact: String, Sendable {
    /// The attempt ended before this rank's program could start.
    case rankUnstarted = "stopped with the other ranks, before its program had started"
    /// The task's standard input was closed by a daemon restart.
    case inputClosed = "the task's input was closed when the daemon on its node restarted"
    /// This rank was paused when it ended, or shortly before.
    case rankPaused = "it had been paused"
    /// The attempt ran without the limits listed after this text.
    case limitsUnenforced = "limits not enforced on this node"
    /// The task had no `--memory`, and ran out of memory at its submitter's limit.
    case memoryCapped = "a task without --memory is capped at its submitter's limit"

    /// Whether `reason` contains this fact.
    package func isSaid(by reason: String) -> Bool { reason.contains(rawValue) }

    /// Splits an attempt's stored `reason` into `remark`, the clause that states this fact, and
    /// `cause`, the remaining text.
    package func separated(from reason: String, exitCode: Int32?) -> (
        cause: String, remark: String?
    ) {
        var parts = reason.split(separator: "; ").map(String.init)
        guard let index = parts.firstIndex(where: isSaid) else { return (reason, nil) }
        let remark = parts.remove(at: index)
        // Drop "exited with code N", which nodes add only to introduce a remark.
        if parts == ["exited with code \(exitCode ?? 0)"] { parts = [] }
        return (parts.joined(separator: "; "), remark)
    }
}

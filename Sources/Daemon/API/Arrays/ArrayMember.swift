import Cluster
import ControlAPI
import Model

/// One member of an array, whose status follows from its chunk's status and log.
struct ArrayMember: Hashable, Sendable {
    let chunk: ChunkID
    let index: UInt32
    /// The array member's position in its chunk, from 0.
    let position: Int
    /// The number of array members in the chunk.
    let chunkSize: Int

    /// Whether other array members run in the same container.
    var sharesChunk: Bool { chunkSize > 1 }
    /// The array member's user-facing ID.
    var name: MemberID { MemberID(array: "\(chunk.array)", index: index) }

    /// The array member's status as a `TaskStatus`, whose ID is still the chunk's.
    func status(in chunk: TaskStatus, trace: MemberTrace) -> TaskStatus {
        guard sharesChunk else { return chunk }
        var status = chunk
        status.spec.timeout = chunk.spec.chunk?.memberTimeout
        (status.usage, status.outputs.log) = (nil, nil)
        if chunk.state.isTerminal {
            status.state = chunk.state(ofMemberAt: position)
            applyResult(trace, to: &status, chunk)
        } else {
            applyProgress(trace, to: &status)
        }
        // Keep the chunk's attempts, but show the array member's outcome in the newest attempt.
        if status.state.isTerminal, var attempt = status.attempts.popLast() {
            (attempt.exit, attempt.reason) = (status.exit, status.reason)
            (attempt.started, attempt.ended) = (status.started ?? attempt.started, status.ended)
            if status.state == .complete { attempt.phase = .complete }
            if status.state == .failed { attempt.phase = .failed }
            status.attempts.append(attempt)
        }
        return status
    }

    private func applyResult(_ trace: MemberTrace, to status: inout TaskStatus, _ chunk: TaskStatus)
    {
        let cause = chunk.reason.isEmpty ? "" : ": \(chunk.reason)"
        switch trace {
        case .ended(let end):
            apply(end, to: &status)
            if end.isSuccess, status.state != .complete {
                status.reason = "it exited with 0, but its chunk ended as \(chunk.state)\(cause)"
            }
        case _ where status.state == .complete:
            (status.exit, status.reason) = (ExitStatus(code: 0), "")
        case .notStarted:
            (status.exit, status.started) = (nil, nil)
            status.reason = "its chunk ended before it started\(cause)"
        case .running(let started):
            status.started = started ?? status.started
        case .passed:
            (status.exit, status.reason) = (nil, "its exit code is missing from the log")
        case .unknown:
            // Exit code 1 means only that some member of the chunk failed.
            if status.exit?.code == 1 { status.exit = nil }
        }
    }

    private func applyProgress(_ trace: MemberTrace, to status: inout TaskStatus) {
        switch trace {
        case _ where status.state == .queued: break
        case .ended(let end):
            apply(end, to: &status)
            status.state = end.isSuccess ? .complete : end.cause == .stopped ? .canceled : .failed
            // The result is unconfirmed: if the chunk restarts, this array member runs again.
            (status.isUnconfirmed, status.waitsFor) = (true, nil)
        case .running(let started): status.started = started ?? status.started
        case .passed: break
        case .unknown where position == 0: break
        case .notStarted, .unknown:
            (status.state, status.started) = (.queued, nil)
            status.waitsFor = status.waitsFor ?? "the earlier members of its chunk"
        }
    }

    private func apply(_ end: ChunkLog.End, to status: inout TaskStatus) {
        status.exit = ExitStatus(code: end.exitCode, wasOutOfMemory: end.cause == .outOfMemory)
        (status.started, status.ended) = (end.started, end.ended)
        switch end.cause {
        case .exited: status.reason = ""
        case .outOfMemory: status.reason = "out of memory"
        case .timedOut: status.reason = OutcomeReason.Cause(timeoutOf: status.spec).message
        case .stopped: break
        }
    }
}

extension ArrayMember {
    /// Finds an array member; `nil` if the array has no such index.
    init?(_ index: UInt32, of id: TaskID, _ array: ArraySpec) {
        guard let place = array.indices.position(of: index) else { return nil }
        let (number, position) = place.quotientAndRemainder(dividingBy: array.chunkSize)
        self.init(
            chunk: ChunkID(array: id, number: number), index: index, position: position,
            chunkSize: min(array.chunkSize, array.indices.count - number * array.chunkSize))
    }
}

/// An array member's progress, as read from its chunk's log.
enum MemberTrace: Hashable, Sendable {
    /// The log is empty, or cannot be read.
    case unknown
    /// The chunk's log does not yet show this array member's start.
    case notStarted
    /// This array member is the last one started, according to the log; holds its start time if
    /// known.
    case running(WallTime?)
    /// A later array member has started, but this one's exit record was not read from the log.
    case passed
    case ended(ChunkLog.End)

    init(of position: Int, in log: ChunkLog, started: WallTime? = nil) {
        if let end = log.ends[position] {
            self = .ended(end)
        } else if log.running == position {
            self = .running(started)
        } else if let latest = log.running ?? log.ends.lastIndex(where: { $0 != nil }) {
            self = latest > position ? .passed : .notStarted
        } else {
            self = .unknown
        }
    }

    /// Whether the array member's progress is known without reading earlier parts of the log.
    var isCertain: Bool {
        switch self {
        case .notStarted, .ended, .running(.some): true
        case .unknown, .passed, .running(nil): false
        }
    }
}

extension TaskStatus {
    /// The state of one member of this ended chunk.
    func state(ofMemberAt position: Int) -> TaskState {
        guard state == .failed, let failed = outputs.failedMembers, failed.count > 0 else {
            return state
        }
        return failed.contains(position) ? .failed : .complete
    }
}

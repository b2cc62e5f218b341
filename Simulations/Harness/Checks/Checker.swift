package import Cluster
package import Model

/// Checks the safety invariants at every step, and keeps the first violation.
package struct Checker: Sendable {
    /// The first invariant violation, if any.
    package private(set) var violation: Violation?
    private var grants: [TaskID: (token: FencingToken, node: String)] = [:]
    private var holders: [ContainerID: String] = [:]
    private var live: [TaskID: [(id: ContainerID, node: String)]] = [:]
    private var started: [TaskID: FencingToken] = [:]
    private var collected: [TaskID: Set<String>] = [:]
    /// Collected records that a crash or a full disk has left on a node's disk.
    private var undeleted: [String: Set<TaskID>] = [:]
    private var starts: [TaskID: Set<ContainerID>] = [:]
    /// Exit codes of programs that ended by themselves.
    private var exitCodes: [TaskID: Set<Int32>] = [:]
    /// Exit codes of programs stopped by their timeout.
    private var timedOutCodes: [TaskID: Set<Int32>] = [:]
    /// The tasks that had an attempt killed because it used memory reserved by another task.
    private var displaced: Set<TaskID> = []
    /// The attempts that were preempted, and so do not count towards `attemptsMax`.
    private var uncounted: Set<ContainerID> = []
    private var outcomes: [TaskID: TaskState] = [:]
    private var lockTables: [FencingToken: (digest: UInt64, node: String)] = [:]
    private var entries: [FencingToken: (term: UInt64, print: UInt64, node: String)] = [:]
    /// How many attempts of each task ended without being stopped.
    package private(set) var completions: [TaskID: Int] = [:]

    /// Makes a checker that has seen nothing.
    package init() {}

    /// Records a violation; only the first is kept.
    package mutating func fail(_ message: String, at time: Int64) {
        if violation == nil { violation = Violation(message: message, time: time) }
    }

    // MARK: Claims

    /// Records a grant, and checks that its token is larger than the task's previous one.
    package mutating func granted(
        _ task: TaskID, _ token: FencingToken, to node: String, at time: Int64
    ) {
        if let last = grants[task], token <= last.token {
            fail(
                "task \(task): token \(token) was granted to \(node) after \(last.token) was "
                    + "granted to \(last.node)", at: time)
        }
        grants[task] = (token, node)
        holders[ContainerID(task: task, token: token)] = node
    }

    /// Checks that the node creating a container was granted the container's fencing token, and
    /// that the task has not been collected.
    package mutating func created(_ id: ContainerID, on node: String, at time: Int64) {
        if let others = collected[id.task], let other = others.min() {
            fail(
                "\(node) created container \(id) after \(other) garbage-collected the task",
                at: time)
        }
        guard holders[id] != node else { return }
        fail(
            "\(node) created container \(id), but "
                + (holders[id].map { "\($0) holds its token" } ?? "nobody was granted its token"),
            at: time)
    }

    /// Checks that an acknowledged task's record is deleted from a disk only after the task ends.
    package mutating func dropped(
        _ task: TaskID, isAcknowledged: Bool, by node: String, at time: Int64
    ) {
        guard isAcknowledged, outcomes[task] == nil else { return }
        fail("task \(task) was acknowledged and has not ended, but \(node) dropped it", at: time)
    }

    /// Records that a node collected a task, which must not reappear there.
    package mutating func collected(_ task: TaskID, by node: String) {
        collected[task, default: []].insert(node)
        undeleted[node]?.remove(task)
    }

    /// Notes the collected tasks that a starting node finds on disk because a deletion was lost.
    package mutating func found(_ tasks: [TaskID], by node: String) {
        undeleted[node] = Set(tasks.filter { collected[$0]?.contains(node) == true })
    }

    /// Whether some node has collected a task.
    package func isCollected(_ task: TaskID) -> Bool { collected[task] != nil }

    /// Checks that a node does not write a record that it has collected.
    package mutating func wrote(_ task: TaskID, by node: String, at time: Int64) {
        guard !collected.isEmpty, collected[task]?.contains(node) == true,
            undeleted[node]?.contains(task) != true
        else { return }
        fail("task \(task) reappeared on \(node) after garbage collection", at: time)
    }

    /// Allows collected tasks to reappear on a node whose disk was lost or rolled back.
    package mutating func forgets(_ node: String) {
        for task in collected.keys { collected[task]?.remove(node) }
    }

    /// Checks that voters that have applied the log up to the same index have the same table.
    package mutating func applied(
        _ index: UInt64, generation: UInt32 = 1, _ digest: UInt64, by node: String, at time: Int64
    ) {
        let place = FencingToken(generation: generation, index: index)
        if let known = lockTables[place], known.digest != digest {
            fail("the lock tables of \(node) and \(known.node) differ at index \(index)", at: time)
        }
        lockTables[place] = (digest, node)
    }

    /// Checks that a committed entry is the same on every voter and after every restart, no-ops
    /// included (Raft paper, figure 3, State Machine Safety).
    package mutating func committed(
        _ place: FencingToken, term: UInt64, print: UInt64, by node: String, at time: Int64
    ) {
        guard let known = entries[place] else {
            entries[place] = (term, print, node)
            return
        }
        guard known.term != term || known.print != print else { return }
        fail(
            "lock log entry \(place) has term \(term) on \(node), but had term "
                + "\(known.term) on \(known.node)"
                + (known.term == term ? ", with different content" : ""), at: time)
    }

    // MARK: Containers

    /// Records an attempt's start, and checks that no other attempt of the task is running on any
    /// node.
    ///
    /// An attempt that is being killed (`isOver`) does not count. Also checks that fencing tokens
    /// never decrease, that the task has at most `attemptsMax` attempts, and that no attempt starts
    /// after the task's outcome is confirmed.
    package mutating func started(
        _ id: ContainerID, on node: String, at time: Int64, isOver: Bool = false,
        attemptsMax: Int? = nil
    ) {
        starts[id.task, default: []].insert(id)
        if let attemptsMax, let count = starts[id.task]?.subtracting(uncounted).count,
            count > attemptsMax
        {
            fail("task \(id.task) ran \(count) times; the limit is \(attemptsMax)", at: time)
        }
        if !isOver, let last = started[id.task], last > id.token {
            fail(
                "task \(id.task) started on \(node) with token \(id.token) after it ran with \(last)",
                at: time)
        }
        // An attempt declared lost while its machine was suspended may run on until its lease ends.
        let goesOn = started[id.task] == id.token && outcomes[id.task] == .lost
        if !isOver, !goesOn, let end = outcomes[id.task] {
            fail(
                "task \(id.task) started on \(node) with token \(id.token), but is \(end.rawValue)",
                at: time)
        }
        started[id.task] = max(started[id.task] ?? id.token, id.token)
        if !isOver, let other = live[id.task]?.first {
            fail(
                "task \(id.task) started on \(node) with token \(id.token) while running on "
                    + "\(other.node) with token \(other.id.token)", at: time)
        }
        live[id.task, default: []].append((id, node))
    }

    /// Records that an attempt is being preempted for another task.
    package mutating func preempted(_ id: ContainerID) { uncounted.insert(id) }

    /// Stops counting a program as running while its machine is suspended.
    package mutating func suspended(_ id: ContainerID, on node: String) {
        live[id.task]?.removeAll { $0.id == id && $0.node == node }
        if live[id.task]?.isEmpty == true { live[id.task] = nil }
    }

    /// Records a program's end; `exit` is `nil` if its machine stopped, and `cause` is `nil` if its
    /// node did not end it.
    package mutating func ended(
        _ id: ContainerID, exit: ExitStatus?, because cause: EndCause? = nil, on node: String
    ) {
        suspended(id, on: node)
        guard let exit else { return }
        exited(id.task, with: exit, because: cause)
        completions[id.task, default: 0] += 1
    }

    /// Adds the exit code of a program or failed rank to the exit codes that the task's status may
    /// show.
    package mutating func exited(_ task: TaskID, with exit: ExitStatus, because cause: EndCause?) {
        switch cause {
        case .displaced: displaced.insert(task)
        case nil, .outOfMemory, .filledDisk, .tooManyProcesses:
            exitCodes[task, default: []].insert(exit.code)
        case .timedOut: timedOutCodes[task, default: []].insert(exit.code)
        case .canceled, .handedBack, .drained, .withdrawn, .forfeited, .preempted, .ranksEnded,
            .orphaned, .abandoned, .requeued:
            break
        }
    }

    /// Whether any program runs.
    package var isAnythingLive: Bool { !live.isEmpty }

    /// Whether a program of this task runs.
    package func isLive(_ task: TaskID) -> Bool { live[task] != nil }

    // MARK: Ends

    /// Records an outcome that a task got without any attempt producing it; other checks verify
    /// that the outcome is justified.
    package mutating func closed(_ task: TaskID, as state: TaskState) { outcomes[task] = state }

    /// Checks that a confirmed outcome is justified, and is the same on every node at all times.
    ///
    /// `lackedInputs` means that an attempt timed out waiting for its inputs, which is a failure.
    package mutating func saw(
        _ status: TaskStatus, wasCancelRequested: Bool, lackedInputs: Bool = false, by node: String,
        at time: Int64
    ) {
        guard status.state.isTerminal, !status.isUnconfirmed else { return }
        if let known = outcomes[status.id] {
            guard known != status.state else { return }
            return fail(
                "task \(status.id) is \(status.state.rawValue) on \(node), and "
                    + "\(known.rawValue) elsewhere", at: time)
        }
        outcomes[status.id] = status.state
        if lackedInputs, status.state == .failed, status.exit?.code == 125 { return }
        if let lie = lie(in: status, wasCancelRequested: wasCancelRequested) {
            fail("task \(status.id) is \(status.state.rawValue) on \(node), but \(lie)", at: time)
        }
    }

    private func lie(in status: TaskStatus, wasCancelRequested: Bool) -> String? {
        switch status.state {
        case .complete where status.spec.isStrict && status.hasWrongResult:
            "its results are wrong"
        case .failed
        where status.spec.isStrict && status.hasWrongResult && status.exit?.code == 125
            && exitCodes[status.id]?.contains(0) == true:
            nil
        case .complete where status.exit?.code != 0 || exitCodes[status.id]?.contains(0) != true:
            "no attempt exited with 0"
        case .failed where !hasFailed(status):
            "no attempt failed with \(status.exit.map { "\($0.code)" } ?? "no exit code"): \(status.reason)"
        case .lost where status.spec.restart != .never && status.spec.attemptsMax == nil:
            "its restart policy allows another attempt"
        case .canceled where !wasCancelRequested:
            "no client canceled it"
        default:
            nil
        }
    }

    /// Whether an attempt really exited, or failed to start, with the status's exit code.
    ///
    /// Exit code 0 counts as a failure only if the task has a timeout, which may have expired just
    /// as the program ended.
    private func hasFailed(_ status: TaskStatus) -> Bool {
        guard let code = status.exit?.code else { return false }
        if Behaviour(of: status.spec).startFailure?.code == code { return true }
        if timedOutCodes[status.id]?.contains(code) == true { return true }
        // An attempt that was killed to free memory fails its task only if no restart is left.
        let mayBeLast = status.spec.restart == .never || status.spec.attemptsMax != nil
        if code == 137, mayBeLast, displaced.contains(status.id) { return true }
        return exitCodes[status.id]?.contains(code) == true
            && (code != 0 || status.spec.timeout != nil)
    }

    /// A task's confirmed final state, once any node has shown it.
    package func outcome(of task: TaskID) -> TaskState? { outcomes[task] }
}

extension TaskStatus {
    fileprivate var hasWrongResult: Bool {
        outputs.committed.remarks.contains(where: \.cause.failsTask)
    }
}

/// An invariant violation and its time.
package struct Violation: Error, Hashable, Sendable, CustomStringConvertible {
    /// What is wrong.
    package var message: String
    /// Virtual time in nanoseconds.
    package var time: Int64

    /// The message, with the time in seconds.
    package var description: String { "\(message) (at \(Trace.seconds(time)) s)" }
}

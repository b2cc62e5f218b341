import Content
import Execution
package import Gossip
package import Lock
import Messaging
package import Model
package import Table

/// Holds back the tasks that must not start, and closes those that never will.
///
/// A task is held back by its dependencies (`DependencyGraph`), by its start time (`DelayedStarts`),
/// by a user's hold, or for a few seconds by a bulk cancel (`CancelHolds`).
package struct StartGate: Sendable {
    /// A bulk cancel's request to the gate.
    package enum Command {
        /// Start none of these tasks for a while.
        indirect case hold(CancelSelection)
        /// Close these queued tasks, whose cancel flags are raised.
        case close([TaskID])
    }

    /// The gate's timers.
    package enum Timer: Sendable {
        case closesDue
        case unknownParents
        case hold(CancelHolds.Key)
    }

    /// The delay before closing dependents, per node ahead of this one in the candidate ring.
    private static let closeWait: Duration = .seconds(2)
    private static let closeWaitMax: Duration = .seconds(120)
    /// The extra delay before closing a task whose parent was collected.
    ///
    /// The task may be closed already, with its updated record still on the way, since anti-entropy
    /// sends collections before records. If the delay is too short, the lock just replies with the
    /// earlier close.
    static let collectedWait: Duration = .seconds(5)
    /// How often to check whether parent tasks whose records never reached this node have been
    /// collected.
    private static let unknownInterval: Duration = .seconds(1)

    private let node: NodeID
    private let mutation: NodeMutation?
    private var graph: DependencyGraph
    private var retries = RetryPins()
    private var closes = CloseQueue()
    /// The bulk cancels whose tasks this node must not claim for now.
    package private(set) var holds = CancelHolds()
    private(set) var delays = DelayedStarts()
    private var isCheckScheduled = false

    init(node: NodeID, _ configuration: some SchedulingSettings) {
        self.node = node
        mutation = configuration.mutation
        graph = DependencyGraph(mutation: mutation)
    }

    // MARK: Events

    /// Reads the restored table.
    package mutating func start(_ table: TaskTable, _ ring: CandidateRing, at now: Instant)
        -> [Action]
    {
        table.openTasks.flatMap { task in
            // Drop `.reconsider` actions: the node offers every open task after startup.
            taskChanged(task, table, ring, at: now).filter {
                if case .reconsider = $0 { false } else { true }
            }
        }
    }

    /// Updates dependencies and start times after a record changed or was collected.
    mutating func taskChanged(
        _ task: TaskID, _ table: TaskTable, _ ring: CandidateRing, at now: Instant
    ) -> [Action] {
        let record = table.record(task)
        var changes = graph.update(task, record, table)
        let schedule = record?.outcome == nil ? nil : record?.spec.owningSchedule
        for retry in [task, schedule].compactMap({ $0 }) + changes.uploadSources {
            changes.uploadSources += retries.update(
                retry, table,
                areOutputsNeeded: graph.areOutputsNeeded(of: retry))
        }
        return delays.update(task, record) + apply(changes, table, ring, at: now)
    }

    /// Releases the delayed tasks due by `time`, which most clocks have passed.
    package mutating func timeReached(_ time: WallTime, _ table: TaskTable) -> [Action] {
        delays.release(upTo: time, table)
    }

    /// Carries out a command.
    package mutating func handle(_ command: Command, _ table: TaskTable, at now: Instant)
        -> [Action]
    {
        switch command {
        case .hold(let selection):
            guard !mutation.isOn(.skipsCancelHold) else { return [] }
            return holds.add(selection, from: node, table, at: now) ?? []
        case .close(let tasks):
            for task in tasks { closes.add(task, due: now) }
            return []
        }
    }

    /// Schedules closing a rank in the lock after its task has ended; `isFirst` skips the delay.
    package mutating func close(rank: TaskID, isFirst: Bool, _ ring: CandidateRing, at now: Instant)
    {
        let wait = min(StartGate.closeWait * (2 + ring.place(for: rank)), StartGate.closeWaitMax)
        closes.add(rank, due: isFirst ? now : now + wait)
    }

    /// Handles a peer's request not to start a bulk cancel's tasks; sends no reply if too many such
    /// holds exist already.
    mutating func hold(
        _ selection: CancelSelection, for peer: NodeID, _ table: TaskTable, at now: Instant
    ) -> [Action] {
        let answer = Action.send(cancel: .held(selection.number), to: peer)
        guard !mutation.isOn(.skipsCancelHold) else { return [answer] }
        return holds.add(selection, from: peer, table, at: now).map { $0 + [answer] } ?? []
    }

    /// Handles an expired timer, unless it is obsolete.
    mutating func expired(
        _ timer: Timer, _ table: TaskTable, _ ring: CandidateRing, at now: Instant
    ) -> [Action] {
        switch timer {
        case .closesDue: return []
        case .hold(let key): return holds.advance(key, table, at: now)
        case .unknownParents:
            isCheckScheduled = false
            graph.checkUnknownParents(table)
            return apply(DependencyGraph.Changes(), table, ring, at: now)
        }
    }

    /// Tells up to `count` dependents what has happened to their parents; `cost` is their number.
    mutating func advance(
        _ table: TaskTable, _ ring: CandidateRing, atMost count: Int, at now: Instant
    ) -> (actions: [Action], cost: Int) {
        let (changes, cost) = graph.advance(table, atMost: count)
        return (apply(changes, table, ring, at: now), cost)
    }

    /// The due requests to close tasks, as many as the lock can queue; call it after every event.
    package mutating func dueCloses(
        _ lock: LockNode, _ table: TaskTable, _ membership: Membership, _ arrays: TaskArrays,
        at now: Instant
    ) -> [Action] {
        let room = CloseQueue.queuedMax - lock.pendingOperationCount
        return closes.take(room: room, looksMax: table.configuration.sliceSize, at: now) {
            [graph] task in
            StartGate.step(for: table.record(task), graph, membership) {
                arrays.close(of: task, as: $0)
            }
        }
    }

    // MARK: Queries

    /// Whether `advance` has work to do.
    var hasNews: Bool { graph.hasNews }

    /// Whether `dueCloses` may have anything to do; not while more closes may come, to fill batches.
    package func hasCloses(at now: Instant) -> Bool { !graph.hasNews && closes.hasWork(at: now) }

    /// The dependency verdict of a task; a chunk has the verdict of its array.
    func verdict(of record: TaskRecord) -> DependencyVerdict {
        guard !record.spec.dependencies.isEmpty, !mutation.isOn(.ignoresDependencies) else {
            return .met
        }
        return graph.verdict(of: record.listedID)
    }

    /// Whether a task must not start at the moment.
    package func holdsBack(_ record: TaskRecord) -> Bool {
        verdict(of: record) != .met || holds.contains(record)
            || delays.awaitedTime(of: record) != nil && !mutation.isOn(.ignoresStartTime)
            || record.awaitsRelease && !mutation.isOn(.startsHeldTasks)
    }

    /// Whether the scheduler may claim a task, to run it or to close it.
    ///
    /// During a bulk cancel's hold, only the node that accepted the cancel closes its tasks.
    func mayOffer(_ record: TaskRecord) -> Bool {
        guard holdsBack(record) else { return true }
        return record.state.isTerminal || record.isCancelRequested && !holds.contains(record)
    }

    /// Whether a granted claim may be used: a task that is held back can only be closed.
    func mayUseGrant(for record: TaskRecord?) -> Bool {
        guard let record, holdsBack(record) else { return true }
        return record.isCancelRequested || record.state.isTerminal
    }

    /// Whether a task still waits for this parent.
    package func awaits(_ task: TaskID, parent: TaskID) -> Bool {
        graph.awaits(task, parent: parent)
    }

    // MARK: Rules

    private mutating func apply(
        _ changes: DependencyGraph.Changes, _ table: TaskTable, _ ring: CandidateRing,
        at now: Instant
    ) -> [Action] {
        var actions: [Action] = changes.uploadSources.map {
            .trees(.pinOutputs(of: $0, graph.areOutputsNeeded(of: $0) || retries.contains($0)))
        }
        for task in changes.decided {
            if let cause = graph.cause(of: task) {
                // Each node waits according to its position in the candidate ring of `cause`, the
                // ancestor task at fault. One node thus closes all of that task's descendants, in
                // full batches.
                var wait = min(StartGate.closeWait * ring.place(for: cause), StartGate.closeWaitMax)
                if table.record(cause) == nil { wait += StartGate.collectedWait }
                closes.add(task, due: now + wait)
            }
            actions += table.reconsiderWithChunks(task)
        }
        if graph.hasUnknownParents, !isCheckScheduled {
            isCheckScheduled = true
            actions.append(.timer(.gate(.unknownParents), due: now + StartGate.unknownInterval))
        }
        return actions
    }

    private static func step(
        for record: TaskRecord?, _ graph: DependencyGraph, _ membership: Membership,
        close: (TaskOutcome) -> TaskOutcome
    ) -> CloseQueue.Step {
        guard let record, record.outcome == nil else { return .forget }
        let verdict = graph.verdict(of: record.id)
        var outcome = verdict.outcome
        if record.spec.array != nil {
            // Close an array only if no chunk can have started; otherwise `ArrayCloser` stops it.
            guard case .never = verdict else { return .forget }
        } else if !record.kind.standsForItself {
            outcome = RankCloser.outcome
        } else if record.isCancelRequested {
            outcome = TaskOutcome(kind: .canceled)
        }
        guard let outcome else { return .forget }
        // Wait if the task has a reported outcome, or a reachable holder that will report one.
        if record.state != .queued, let holder = record.latestAttempt?.node,
            record.state.isTerminal || holder == membership.id || membership.isReachable(holder)
        {
            return .wait
        }
        return .close(.close(record.id, nil, close(outcome), birth: record.birth))
    }
}

extension TaskTable {
    /// Makes the scheduler reconsider a task and, for an array, its unclosed chunks in the table.
    func reconsiderWithChunks(_ task: TaskID) -> [Action] {
        [.reconsider(task)] + openChunkRows(of: task).map { .reconsider($0.id) }
    }
}

extension TaskRecord {
    /// Whether a hold keeps the task from being claimed; not if a claim could only close it as lost.
    fileprivate var awaitsRelease: Bool {
        guard spec.isHeld else { return false }
        return state == .queued
            || latestAttempt.map { spec.runsAgain(after: .loss, $0.count) } == true
    }
}

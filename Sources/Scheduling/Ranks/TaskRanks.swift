import Execution
import Gossip
package import Model
package import Table

/// This node's work on multi-node tasks; routes events to the other types in `Ranks/`.
///
/// Every rank is claimed in the lock like any task, and ranks communicate only through the table
/// (`Docs/Internals/Decisions/0085`).
package struct TaskRanks: Sendable {
    /// The most steps per event; remaining work waits for the next event.
    package static let stepsMax = 8

    private let dataDelayMax: Duration
    private let mutation: NodeMutation?
    /// The open ranks of each task.
    private var open: [TaskID: Set<TaskID>] = [:]
    private var leaders: [ContainerID: RankLeader] = [:]
    private var closer = RankCloser()
    /// Whether this node had a live rank at the last step.
    private var hasRanks = false
    /// Whether `step` may have anything to do.
    package private(set) var hasWork = false
    private(set) var nextDeadline: Instant?

    init(_ configuration: some SchedulingSettings) {
        dataDelayMax = configuration.policy.blindDataDelayMax
        mutation = configuration.mutation
    }

    // MARK: Events

    /// Schedules a call of `step`, because a rank's container changed or a deadline passed.
    package mutating func wake(at now: Instant) {
        hasWork = true
        nextDeadline.bringForward(to: now + .milliseconds(1))
    }

    /// Handles a changed record; ignores all but multi-node tasks and their ranks.
    mutating func changed(_ record: TaskRecord, _ table: TaskTable, at now: Instant) -> [Action] {
        guard record.rankNumber != nil else { return [] }
        wake(at: now)
        if let task = record.spec.owningTask {
            open[task, default: []].insert(record.id)
            return review([record.id], of: task, table, at: now)
        }
        return record.outcome == nil ? [] : ended(record.id, table, at: now)
    }

    /// Handles the collection of a record, closing its open ranks.
    package mutating func collected(_ id: TaskID, _ table: TaskTable, at now: Instant) -> [Action] {
        closer.forget(id)
        if open[id] != nil { wake(at: now) }
        return ended(id, table, at: now)
    }

    /// The driver has found a free port for rank 0.
    package mutating func found(port: UInt16, for id: ContainerID, at now: Instant) {
        leaders[id]?.found(port: port)
        wake(at: now)
    }

    /// Checks for changes that no record update reports: membership changes, and the collection of
    /// tasks whose records never reached this node.
    package mutating func keepHouse(_ table: TaskTable, at now: Instant) -> [Action] {
        if hasRanks { wake(at: now) }
        return open.keys.filter { table.record($0) == nil }.sorted()
            .flatMap { ended($0, table, at: now) }
    }

    mutating func step(
        _ live: [Allocation], _ context: RankContext, _ plan: RankPlan,
        isLeaseHeld: Bool, at now: Instant
    ) -> [Action] {
        (hasWork, nextDeadline, hasRanks) = (false, nil, !live.isEmpty)
        var actions = live.compactMap { RankFollower.step($0, context, mutation) }
            .map(Action.supervisor)
        actions += live.compactMap { RankFollower.announcement(of: $0, context) }
        let former = leaders
        leaders = [:]
        for zero in live where zero.spec.leadsRanks {
            var leader =
                former[zero.id] ?? RankLeader(dataDelayMax: dataDelayMax, mutation: mutation)
            actions += leader.step(zero, plan, context, isLeaseHeld: isLeaseHeld, at: now)
            nextDeadline.bringForward(to: leader.nextDeadline)
            leaders[zero.id] = leader
        }
        return actions
    }

    // MARK: Closing

    private mutating func ended(_ task: TaskID, _ table: TaskTable, at now: Instant) -> [Action] {
        guard let ranks = open[task] else { return [] }
        return review(ranks.sorted(), of: task, table, at: now)
    }

    private mutating func review(
        _ ranks: [TaskID], of task: TaskID, _ table: TaskTable, at now: Instant
    ) -> [Action] {
        open[task]?.subtract(ranks.filter { table.record($0).map { $0.outcome != nil } ?? true })
        if open[task]?.isEmpty == true { open[task] = nil }
        return ranks.flatMap { closer.review($0, table, at: now) }
    }
}

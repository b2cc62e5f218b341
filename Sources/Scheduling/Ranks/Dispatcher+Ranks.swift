package import Content
package import Execution
package import Gossip
package import Model
package import Table

extension Dispatcher {
    /// Bundles the state that the rules for multi-node tasks read.
    package func rankContext(_ table: TaskTable, _ membership: Membership) -> RankContext {
        RankContext(table: table, membership: membership, voids: scheduler.voids)
    }

    /// Advances this node's ranks by one step.
    package mutating func stepRanks(
        _ table: TaskTable, _ membership: Membership, _ supervisor: ContainerSupervisor,
        isLeaseHeld: Bool, at now: Instant
    ) -> [Action] {
        ranks.step(
            supervisor.liveRanks, rankContext(table, membership), scheduler.rankPlan,
            isLeaseHeld: isLeaseHeld, at: now)
    }

    /// Brings the plan for tasks on several nodes up to date; call it before each round.
    package mutating func planRanks(
        _ table: TaskTable, _ membership: Membership, _ content: ContentService,
        _ supervisor: ContainerSupervisor, _ clock: WallClock, at now: Instant
    ) {
        let (context, wall) = (rankContext(table, membership), clock.time(at: now))
        guard scheduler.planRanks(supervisor, arrays, context, wall: wall, at: now) else { return }
        for offer in scheduler.rankPlan.offers where !offer.leads {
            guard let spec = table.record(offer.task)?.resumingSpec else { continue }
            yieldToData(
                of: spec, [offer.rank], for: offer.rank, since: offer.since, table, membership,
                content, at: now)
        }
    }

    /// Whether `planRanks` may have anything to do.
    package var needsPlan: Bool { scheduler.rankTurn.hasWork }

    /// Keeps a multi-node task in the plan during its gathering; `offer` handles queued tasks.
    mutating func trackWait(of task: TaskID, _ record: TaskRecord?) {
        guard let record else { return scheduler.set(task, waiting: nil) }
        guard record.needsPlan, record.state != .queued || record.isCancelRequested else { return }
        let isWaiting = record.isGathering && gate.verdict(of: record) == .met
        scheduler.set(task, waiting: isWaiting ? record : nil)
    }
}

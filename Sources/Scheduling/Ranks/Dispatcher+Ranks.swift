package import Content
package import Execution
package import Gossip
package import Model
package import Table

extension Dispatcher {
    /// The tasks that gather ranks; services come and go without a step of those.
    package var gatherings: Gatherings {
        var current = ranks.gatherings
        current.services = scheduler.holders.services
        return current
    }

    /// What the rules for ranks read.
    package func rankContext(_ table: TaskTable, _ membership: Membership) -> RankContext {
        RankContext(table: table, membership: membership, voids: scheduler.voids)
    }

    /// Moves this node's ranks on.
    package mutating func stepRanks(
        _ table: TaskTable, _ membership: Membership, _ supervisor: ContainerSupervisor,
        isLeaseHeld: Bool, at now: Instant
    ) -> [Action] {
        ranks.step(
            supervisor.liveRanks, rankContext(table, membership),
            services: scheduler.holders.services, isLeaseHeld: isLeaseHeld, at: now)
    }

    /// Offers the scheduler the next rank, after those steps.
    package mutating func offerRank(
        _ table: TaskTable, _ membership: Membership, _ content: ContentService,
        _ supervisor: ContainerSupervisor, _ clock: WallClock, at now: Instant
    ) {
        if let first = ranks.gathering(wanting: membership), scheduler.mayRun(first.task.spec),
            gate.verdict(of: first.task) == .met
        {
            let keepers = RoomKeepers(
                holders: scheduler.holders, table: table, membership: membership,
                now: clock.time(at: now))
            ranks.offer = RankOffer(
                for: first, after: ranks.offer, ranks.gatherings, keepers, at: now)
        } else {
            ranks.offer = nil
        }
        // The lock would grant a rank again, with its old token, whose outputs this node still copies.
        let offer = ranks.offer.flatMap { offer in
            supervisor.claims { $0.id.task == offer.rank }.isEmpty ? offer : nil
        }
        scheduler.offer(offer, table, membership, at: now)
        guard let offer, let spec = table.record(offer.attempt.task)?.resumingSpec else { return }
        yieldToData(of: spec, [offer.rank], since: offer.since, table, membership, content, at: now)
    }
}

import Gossip
package import Model

/// Routes what concerns tasks that run on several nodes.
extension Node {
    /// The ranks of the attempt that has this token on rank 0; none unless the task has `--nodes`.
    package func ranks(of task: TaskID, attempt: FencingToken) -> [RankStatus] {
        table.record(task).map { rankReport.statuses(of: $0, attempt: attempt) } ?? []
    }

    var rankReport: RankReport { RankReport(context: rankContext, gatherings: gatherings) }

    /// Services come and go without a step of the ranks.
    var gatherings: Gatherings {
        var current = ranks.gatherings
        current.services = scheduler.holders.services
        return current
    }

    var rankContext: RankContext {
        RankContext(
            table: table, membership: membership, voids: scheduler.voids,
            services: scheduler.holders.services)
    }

    /// Moves this node's ranks on, and then offers the scheduler the next one.
    @inline(never)
    mutating func advanceRanks(at now: Instant, emit: (NodeEffect) -> Void) {
        for _ in 0..<TaskRanks.stepsMax where ranks.hasWork {
            let actions = ranks.step(
                supervisor.liveRanks, rankContext, isLeaseHeld: lock.holdsLease(at: now), at: now)
            perform(actions, at: now, emit: emit)
        }
        // The lock would grant a rank again, with its old token, whose outputs this node still copies.
        let offer = nextRank(at: now).flatMap { offer in
            supervisor.claims { $0.id.task == offer.rank }.isEmpty ? offer : nil
        }
        scheduler.offer(offer, table, membership, at: now)
        guard let offer, let spec = table.record(offer.attempt.task)?.resumingSpec else { return }
        perform(
            yieldToData(of: spec, [offer.rank], since: offer.since, at: now), at: now, emit: emit)
    }

    private mutating func nextRank(at now: Instant) -> RankOffer? {
        let keepers = RoomKeepers(
            holders: scheduler.holders, table: table, membership: membership,
            now: clock.wall.time(at: now))
        return ranks.updateOffer(
            keepers,
            mayRun: { [scheduler, gate] in scheduler.mayRun($0.spec) && gate.verdict(of: $0) == .met
            },
            at: now)
    }
}

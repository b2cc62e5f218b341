import Gossip
import Model
import Table

/// Puts the offered rank before all other work of the `Stealer`, and holds back tasks that can't gather.
struct RankTurn: Sendable {
    /// The level of room that is kept for a rank: above every priority.
    static let level = Int(TaskSpec.priorities.upperBound) + 2
    /// How long a task that can't gather is left alone at most.
    private static let restMax: Duration = .seconds(2)

    private var offer: RankOffer?

    /// Replaces the offer; `record` is the rank's, and `nil` while nobody can claim it.
    mutating func replace(
        with newer: RankOffer?, _ record: TaskRecord?, _ stealer: inout Stealer,
        _ membership: Membership, at now: Instant
    ) {
        let newer = record == nil ? nil : newer
        if let offer, offer.rank != newer?.rank || newer?.due ?? now < offer.due && now < offer.due
        {
            stealer.remove(offer.rank)
        }
        if offer?.keepsRoom != newer?.keepsRoom { stealer.wake() }
        offer = newer
        guard let newer, let record, !stealer.knows(record.id) else { return }
        stealer.offer(
            record.id, resources: record.demand(on: membership.id, membership),
            key: QueueKey(record.spec).exempt, at: now,
            generator: SeededGenerator(seed: membership.id.value.low ^ record.id.value.low))
        stealer.postpone(record.id, until: newer.due)
    }

    /// The rank, if it can be claimed now; otherwise room is kept for it, if that is this node's job.
    ///
    /// Room that is kept already for a task that comes first stays so, or a stream of small ranks
    /// would starve it.
    func take(_ stealer: inout Stealer, _ table: TaskTable, at now: Instant) -> Stealer.Choice? {
        guard let offer, let candidate = stealer.queue[offer.rank], !stealer.isAsking
        else { return nil }
        if let kept = stealer.keptRoom, let priority = stealer.key(of: offer.rank)?.priority {
            let isSingle = table.record(kept.task)?.spec.ranks == nil
            if kept.key.priority > priority || kept.key.priority == priority && isSingle {
                return nil
            }
        }
        if candidate.notBefore <= now, stealer.hasRoom(for: candidate.resources) {
            return Stealer.Choice(candidate)
        }
        if offer.keepsRoom, stealer.favored != offer.rank {
            stealer.keepRoom(
                for: PassedTask(task: offer.rank, resources: candidate.resources, level: Self.level)
            )
        } else if !offer.keepsRoom, stealer.favored == offer.rank {
            stealer.giveUpRoom()
        }
        return nil
    }

    /// Whether a candidate may be claimed, or have room kept; if not, it rests in its place in the queue.
    ///
    /// Only a task with `--nodes` may not: while it can't gather, or its limits do not allow all ranks.
    static func admits(
        _ task: TaskID, _ stealer: inout Stealer, _ gatherings: Gatherings, _ table: TaskTable,
        _ membership: Membership, at now: Instant
    ) -> Bool {
        guard let record = table.record(task), record.spec.leadsRanks,
            let key = stealer.key(of: task), key != .closing, let candidate = stealer.queue[task]
        else { return true }
        let allowance = key.isExempt ? nil : stealer.queue.allowances[key.submitter]
        if allowance?.admits(record.spec.total(candidate.resources)) != false,
            gatherings.mayBegin(record, membership)
        {
            return true
        }
        stealer.rest(task, for: min((now - candidate.since) / 4, restMax), at: now)
        return false
    }
}

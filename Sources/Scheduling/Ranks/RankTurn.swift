import Execution
import Gossip
import Model
import Table

/// Keeps this node's `RankPlan` current, and decides when to claim the ranks that the plan offers.
///
/// The `Stealer` queues ranks only to track their delays; it never chooses them.
struct RankTurn: Sendable {
    /// The delay before this node claims a rank, per node that is ahead of it in the plan for that
    /// rank.
    static let turnDelay: Duration = .milliseconds(100)
    /// The cap on the sum of `turnDelay` waits.
    static let delayMax: Duration = .seconds(1)
    /// The pause after planning, per unit of `RankPlan.cost`; bounds the planner's CPU use.
    private static let pausePerCost: Duration = .microseconds(10)
    /// The longest restart backoff during which room is kept for a task; a task with a longer
    /// backoff may never start.
    private static let backoffMax: Duration = .seconds(10)

    private var queue = RankQueue()
    private(set) var plan = RankPlan()
    private var isStale = false
    private var pauseEnd = Instant.zero
    /// The offered rank whose claim request is pending.
    private var asked: RankPlan.Offer?
    /// When the next scheduling round is due, even if no event occurs.
    private(set) var nextDeadline: Instant?

    /// Whether `beginRound` must be called.
    var hasWork: Bool { isStale || nextDeadline != nil }

    /// Adds a task to those waiting for nodes, or removes it if `record` is `nil`.
    mutating func set(_ task: TaskID, waiting record: TaskRecord?) {
        if let record { queue.insert(record) } else { queue.remove(task) }
    }

    /// Marks the plan as stale; returns whether a new one is needed.
    mutating func invalidate() -> Bool {
        isStale = isStale || !queue.isEmpty || !plan.outlooks.isEmpty
        return isStale
    }

    /// Marks the plan as stale from within a scheduling round, and schedules the next round.
    mutating func invalidate(at now: Instant) {
        if invalidate() { nextDeadline = max(pauseEnd, now + .milliseconds(1)) }
    }

    /// Begins a scheduling round; returns whether to compute a new plan and pass it to `replace`.
    mutating func beginRound(at now: Instant) -> Bool {
        nextDeadline = isStale && now < pauseEnd ? pauseEnd : nil
        return isStale && nextDeadline == nil
    }

    /// The tasks that the next plan is for, in order.
    func waiting(_ stealer: Stealer, _ table: TaskTable, at now: WallTime) -> [TaskRecord] {
        queue.window(table).filter { task in
            guard Self.isWithinLimits(task, stealer) else { return false }
            guard let row = task.latestAttempt, let ended = row.ended else { return true }
            let backoff =
                row.started == nil
                ? RestartBackoff.delay(afterFailedCreation: row.token, of: task)
                : RestartBackoff.delay(before: task)
            return backoff <= Self.backoffMax || now < ended || now - ended >= backoff
        }
    }

    /// Installs a new plan; `claimable` are the offered, unclaimed ranks other than 0.
    mutating func replace(
        with newer: RankPlan, claimable: [TaskRecord], _ stealer: inout Stealer,
        _ membership: Membership, at now: Instant
    ) {
        for offer in plan.offers where !offer.leads {
            if !claimable.contains(where: { $0.id == offer.rank }) { stealer.remove(offer.rank) }
        }
        for rank in claimable where !stealer.knows(rank.id) {
            stealer.offer(
                rank.id, resources: rank.demand(on: membership.id, membership),
                key: QueueKey(rank.spec).exempt, at: now,
                generator: SeededGenerator(seed: membership.id.value.low ^ rank.id.value.low))
            stealer.markPlanned(rank.id)
        }
        var newer = newer
        for (index, offer) in newer.offers.enumerated() {
            let former = plan.offers.first { $0.task == offer.task && $0.leads == offer.leads }
            newer.offers[index].since = former?.since ?? now
        }
        (plan, isStale, pauseEnd) = (newer, false, now + Self.pausePerCost * newer.cost)
        if newer.displacesKeptRoom { stealer.giveUpRoom() }
    }

    /// The tasks that don't fit here, yet outrank the multi-node task for which room is kept.
    ///
    /// The result is `nil` unless this node keeps room only for a multi-node task.
    func passedTasks(
        _ stealer: inout Stealer, _ arrays: TaskArrays, _ table: TaskTable, lead: Duration,
        at now: Instant
    ) -> [PassedTask]? {
        guard let hold = plan.hold, stealer.favored == nil else { return nil }
        guard hold.stage != .gathering else { return [] }
        return stealer.passedTasks(byRankOf: hold.room.key.priority, lead: lead, at: now)
            .filter { passed in
                arrays.candidate(passed.task, table)
                    .map { hold.precedence.follows($0, since: now - passed.waited) } == true
            }
    }

    /// The rank to claim now, if any, in addition to the tasks that this round has chosen.
    mutating func take(_ stealer: Stealer, _ table: TaskTable, at now: Instant) -> Stealer.Choice? {
        // A stale plan may offer room that is no longer free.
        guard !isStale else { return nil }
        for offer in plan.offers {
            guard let candidate = stealer.queue[offer.rank], candidate.isPlanned,
                let task = table.record(offer.task), Self.isWithinLimits(task, stealer),
                offer.victims.isEmpty
                    ? stealer.hasRoom(for: candidate.resources) : !stealer.isAsking
            else { continue }
            let due =
                max(offer.since, candidate.notBefore)
                + min(Self.turnDelay * offer.turn, Self.delayMax)
            guard due <= now else {
                nextDeadline.bringForward(to: due)
                continue
            }
            asked = offer
            return Stealer.Choice(candidate)
        }
        return nil
    }

    /// Handles the lock's answer; returns the allowed victims if the rank must preempt.
    @discardableResult
    mutating func answered(_ rank: TaskID) -> [TaskID: Preemption.Ground]? {
        guard let offer = asked, offer.rank == rank else { return nil }
        (asked, isStale) = (nil, true)
        return offer.victims.isEmpty ? nil : offer.victims
    }

    /// Whether the submitter's limits allow all of a task's ranks to run at once; always true once
    /// the task is claimed.
    private static func isWithinLimits(_ task: TaskRecord, _ stealer: Stealer) -> Bool {
        task.state != .queued
            || stealer.queue.allowances[QueueKey(task.spec).submitter]?
                .admits(task.spec.total(task.spec.resources)) != false
    }
}

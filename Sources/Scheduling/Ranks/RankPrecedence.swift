import Execution
import Model
import Table

/// Decides which tasks precede a waiting multi-node task, and which it may preempt.
///
/// It uses only the table, since all nodes must reach the same verdict on every node's tasks.
struct RankPrecedence: Sendable {
    private let key: QueueKey
    private let submitted: WallTime
    private let demand: Resources
    private let rankCount: Int
    /// The submitter's usage, without this task's claimed ranks.
    private let held: Resources
    private let isGathering: Bool
    private let shares: ClusterShares
    private let timing: PreemptionTiming
    private let wall: WallTime
    private let now: Instant
    /// The submitters whose tasks must not be preempted at equal priority; `nil` means every
    /// submitter.
    var spared: Set<String>?
    /// Whether the task may preempt tasks of submitters with a larger dominant share.
    ///
    /// False while its own submitter has another claimed task that is waiting for room.
    var mayUseShare = false
    /// Since when room is kept for the task; `nil` if none is.
    var keptSince: Instant?
    /// The dominant share of the submitter's running multi-node tasks.
    var wideShare = 0.0

    /// The cap on a task's waiting time, so that a wrong clock cannot push times out of range.
    private static let waitMax: Duration = .seconds(365 * 86_400)

    init(
        of task: TaskRecord, claimCount: Int, _ shares: ClusterShares, _ timing: PreemptionTiming,
        wall: WallTime, at now: Instant
    ) {
        (key, submitted, demand) = (QueueKey(task.spec), task.submitted, task.spec.resources)
        (rankCount, isGathering) = (task.spec.rankCount, claimCount > 0)
        held = (0..<claimCount).reduce(shares.usage(of: key.submitter).resources) { held, _ in
            held.left(after: task.spec.resources)
        }
        (self.shares, self.timing, self.wall, self.now) = (shares, timing, wall, now)
    }

    var share: Double { held.dominantShare(of: shares.capacity) }

    /// The task's priority, with ageing.
    var level: Int { level(of: key, since: instant(of: submitted)) }

    /// The sort key among multi-node tasks that have room; the lowest starts first.
    var order: (Int, Int32, Double, Instant) {
        (isGathering ? 0 : 1, -key.priority, share, lastClaim(of: key))
    }

    /// Whether this multi-node task must wait behind `other`, a single-node task that became
    /// claimable here at `since`.
    func follows(_ other: TaskRecord, since: Instant, countsAgeing: Bool = false) -> Bool {
        let line = QueueKey(other.spec)
        // Count a chunk's or a retry's wait from when it was offered, not from its submission.
        let isFresh = other.kind.owner == nil && other.spec.chunk == nil && other.attempts.isEmpty
        let since = isFresh ? instant(of: other.submitted) : since
        let priority = countsAgeing ? level(of: line, since: since) : Int(line.priority)
        return priority >= key.priority
            && follows(line, shares.share(of: line.submitter), since, lastClaim(of: line))
    }

    /// Whether `other`, a single-node task for which room is already kept, outranks this task.
    func follows(favored other: TaskRecord, since: Instant) -> Bool {
        let line = QueueKey(other.spec)
        return follows(other, since: since)
            || line.priority >= key.priority && line.submitter != key.submitter
                && since < keptSince ?? now && shares.share(of: line.submitter) <= share
    }

    /// Whether the multi-node task `other` precedes this task.
    func follows(_ other: RankPrecedence) -> Bool {
        let last = other.isGathering ? Instant(nanoseconds: .min) : lastClaim(of: other.key)
        return other.key.priority >= key.priority
            && follows(other.key, other.share, instant(of: other.submitted), last)
    }

    /// The reason why this task may preempt `victim`, running or queued; `nil` if it may not.
    func ground(against victim: TaskRecord) -> Preemption.Ground? {
        let line = QueueKey(victim.spec)
        guard victim.spec.isPreemptible, line.priority <= key.priority else { return nil }
        guard line.priority == key.priority else { return .priority }
        guard let spared, !spared.contains(line.submitter) else { return nil }
        let row = victim.state == .queued ? nil : victim.latestAttempt
        let theirs = shares.usage(of: line.submitter).resources
        let all = (row == nil ? theirs + victim.charge : theirs)
            .dominantShare(of: shares.capacity)
        if submitted < row?.claimed ?? wall, line.submitter == key.submitter || share < all {
            return .keptRoom
        }
        guard mayUseShare, line.submitter != key.submitter, wall - submitted >= timing.shareWait,
            let started = row?.started, wall - started >= timing.runTimeMin
        else { return nil }
        // Assume that each rank takes its demand or one victim's resources, whichever is more.
        let loss = demand + victim.charge.left(after: demand)
        let (own, rest) = (0..<rankCount).reduce((held, theirs)) { sums, _ in
            (sums.0 + demand, sums.1.left(after: loss))
        }
        let after = own.dominantShare(of: shares.capacity)
        return after < all && after <= rest.dominantShare(of: shares.capacity) ? .share : nil
    }

    private func follows(_ line: QueueKey, _ theirs: Double, _ since: Instant, _ last: Instant)
        -> Bool
    {
        if line.priority > level { return true }
        guard line.submitter != key.submitter else {
            return line.isPut(before: key)
                || !key.isPut(before: line) && since < instant(of: submitted)
        }
        // Ordering by share alone would starve this task, since other submitters' shares fall as
        // nodes empty to make room for it. So each other submitter may overtake it only once,
        // unless that submitter's share is under half of `wideShare`.
        let isTheirTurn = theirs <= share && max(since, last) < keptSince ?? now
        return isTheirTurn || 2 * theirs < wideShare
    }

    private func level(of line: QueueKey, since: Instant) -> Int {
        Int(line.priority)
            + shares.ageing.age(of: line.submitter, priority: line.priority, waitingSince: since)
    }

    private func lastClaim(of line: QueueKey) -> Instant {
        shares.ageing.lastClaim(of: line.submitter) ?? Instant(nanoseconds: .min)
    }

    private func instant(of time: WallTime) -> Instant {
        now - min(max(wall - time, .zero - Self.waitMax), Self.waitMax)
    }
}

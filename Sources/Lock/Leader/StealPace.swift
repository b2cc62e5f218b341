import Model

/// The factor by which all nodes lengthen their steal delays while the lock is slow.
///
/// Steal delays sort the nodes only if they are longer than a claim takes; otherwise most nodes ask
/// for every task. The leader doubles the factor while commits are slow and most claims are lost
/// to another node, and announces it. Safety does not depend on it.
///
/// Source: decision 131.
struct StealPace: Sendable {
    /// What the leader has seen since it last reviewed the factor.
    private struct Tally: Sendable {
        let start: Instant
        var grantCount = 0
        /// How many claims were denied because of one of those grants.
        var lostCount = 0
        var firstGrant: FencingToken?
        /// How many commits were timed.
        var timedCount = 0
        /// How many of those were slow enough for twice the factor.
        var slowCount = 0
        /// How many were fast enough for half the factor.
        var fastCount = 0
    }

    /// The largest factor.
    static let factorMax = 8
    /// The least time between two reviews, and so between two changes.
    static let reviewInterval: Duration = .seconds(2)
    /// For how long the factor must have been too high before it is halved.
    static let calmTime: Duration = .seconds(60)
    /// The fewest claims on which a review is based.
    private static let claimsMin = 16
    /// The commit time from which a factor of 1 may be doubled; a LAN takes 1 or 2 ms.
    private static let slowCommit: Duration = .milliseconds(4)

    /// 1, 2, 4 or 8.
    private(set) var factor = 1
    /// When the factor returns to 1, unless a leader repeats it.
    private var validUntil = Instant.zero
    private var tally = Tally(start: .zero)
    private var lastTimed = Instant.zero
    /// When the leader last found that a lower factor would not do.
    private var lastNeeded = Instant.zero

    // MARK: Every node

    /// Takes over the leader's factor.
    mutating func receive(_ factor: Int, until end: Instant) {
        (self.factor, validUntil) = (factor, end)
    }

    /// Drops a factor that no leader has repeated in time.
    mutating func expire(at now: Instant) {
        if validUntil <= now { factor = 1 }
    }

    // MARK: The leader

    /// Starts to measure, from the factor that the previous leader has announced.
    mutating func didBecomeLeader(at now: Instant) {
        (tally, lastNeeded) = (Tally(start: now), now)
    }

    /// Counts a committed request's claims, and how long its commit took.
    mutating func count(_ results: [LockResult], commitTime: Duration, at now: Instant) {
        for result in results {
            switch result {
            case .granted(let token, _):
                tally.grantCount += 1
                tally.firstGrant = tally.firstGrant ?? token
            // A request for an older claim waits for its holder's lease, and has lost no race.
            case .held(_, let token, _):
                if let first = tally.firstGrant, token >= first { tally.lostCount += 1 }
            default: break
            }
        }
        // Time one commit at a time, so that a stall counts once, however many requests it holds up.
        guard lastTimed + commitTime <= now else { return }
        lastTimed = now
        tally.timedCount += 1
        if commitTime >= Self.slowCommit * factor { tally.slowCount += 1 }
        if commitTime < Self.slowCommit * factor / 4 { tally.fastCount += 1 }
    }

    /// Doubles or halves the factor if that is due, and returns whether it has changed.
    ///
    /// The factor lasts until `end` if this node stops leading.
    mutating func review(until end: Instant, at now: Instant) -> Bool {
        validUntil = end
        guard now - tally.start >= Self.reviewInterval,
            tally.grantCount + tally.lostCount >= Self.claimsMin
        else { return false }
        let (seen, former) = (tally, factor)
        tally = Tally(start: now)
        if seen.lostCount > 2 * seen.grantCount, 2 * seen.slowCount > seen.timedCount {
            lastNeeded = now
            factor = min(2 * factor, Self.factorMax)
        } else if 8 * seen.lostCount > seen.grantCount, 2 * seen.fastCount <= seen.timedCount {
            lastNeeded = now
        } else if now - lastNeeded >= Self.calmTime {
            (factor, lastNeeded) = (max(factor / 2, 1), now)
        }
        return factor != former
    }
}

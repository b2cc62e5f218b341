import Model
import Table

/// How many other nodes are choosing a task at about the same time, unseen by this one.
///
/// They all have the same shares, and so the same preference. On a few nodes that does no harm. On a
/// thousand, they would all ask for one new task, or all serve one submitter.
struct Contention: Sendable {
    /// For how long a claim is taken to be unknown to others: half the policy's rank delay.
    private let span: Duration
    /// How many claims the cluster makes in that time.
    private let rivals: Double
    private let nodeCount: Int
    private let firstRankCount: Int
    /// How long after a task may be claimed every node with room has asked for it.
    let overdueAfter: Duration

    /// How many nodes ask early within one `span`, per task in the cluster.
    ///
    /// More of them shorten the wait, and waste more lock requests (`Docs/Fairness.md`).
    private static let earlyClaimRate = 0.2

    init(_ policy: StealPolicy, _ ring: CandidateRing, _ shares: ClusterShares, at now: Instant) {
        span = policy.rule.shortestWait(lag: 1) / 2
        nodeCount = ring.count
        firstRankCount = policy.rule.candidates.map(Int.init) ?? ring.count
        // One node's batch is no crowd.
        rivals = min(shares.claimCount(in: span, at: now), Double(ring.count / 4))
        overdueAfter =
            policy.rule.longestWait + policy.rule.shortestWait(lag: policy.lag(at: ring.count - 1))
    }

    /// Whether the node at `place` may claim a preferred task before its steal delay is over.
    ///
    /// The places that may do so widen with the time that the task has `waited`. They are fewer the
    /// more rivals there are, and the larger the fraction of all tasks is that are claimed early.
    /// A node that `displacesLarger` tasks lets the first rank go first, where leftover room may do.
    func admits(place: Int, waited: Duration, earlyFraction: Double, displacesLarger: Bool) -> Bool
    {
        guard place >= firstRankCount, span > .zero else { return true }
        if displacesLarger, waited < span * 2 { return false }
        let allowed = Self.earlyClaimRate * (1 + waited / span) * Double(nodeCount)
        return Double(place) * rivals * earlyFraction < allowed
    }

    /// A guess at what the rivals add to a submitter's `share`, so that nodes differ on close shares.
    ///
    /// At most the share itself: a submitter who holds nothing comes first everywhere.
    func unseenShare(
        beside share: Double, next candidate: StealQueue.Candidate, of capacity: Resources
    ) -> Double {
        guard rivals > 1 else { return 0 }
        var generator = candidate.generator
        let most = (rivals - 1) * candidate.resources.dominantShare(of: capacity)
        return generator.fraction() * min(most, share)
    }
}

/// This node's own health score: 0 when all is well, higher the more goes wrong.
///
/// The score lengthens timeouts, so that a slow node does not blame its peers for missed acks.
struct LocalHealth: Hashable, Sendable {
    /// The health score, from 0 (healthy) to `scoreMax`.
    private(set) var score = 0
    /// The worst score.
    let scoreMax: Int

    init(scoreMax: Int) {
        precondition(scoreMax >= 0, "the worst health score can't be negative")
        self.scoreMax = scoreMax
    }

    /// The multiplier for probe intervals and timeouts.
    var stretch: Double { Double(score + 1) }

    /// Improves the score by one, after a probe was answered.
    mutating func improve() { score = max(score - 1, 0) }

    /// Updates this node's health score after a probe got no ack.
    ///
    /// The members asked to probe indirectly send a nack if they fail too, so missing nacks suggest
    /// that this node's own link is bad. If all nacks arrive, the link works and the score
    /// improves, unlike in Lifeguard (`Docs/Internals/Decisions/0036`).
    mutating func probeFailed(nacksExpected: Int, nacks: Int) {
        guard nacksExpected > 0 else { return degrade(by: 1) }
        if nacks < nacksExpected { degrade(by: nacksExpected - nacks) } else { improve() }
    }

    /// Worsens the score by one: being suspected by others suggests that this node was slow.
    mutating func wasSuspected() { degrade(by: 1) }

    /// Records that this process stalled for `count` probe intervals.
    mutating func stoodStill(forIntervals count: Double) {
        degrade(by: 1 + Int(min(max(count, 0), Double(scoreMax))))
    }

    private mutating func degrade(by amount: Int) { score = min(score + amount, scoreMax) }
}

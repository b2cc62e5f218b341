import Model

/// The timer of one accused member, and what this node has done about it.
///
/// Each further accuser shortens the wait, from `longest` towards `shortest`. Its end alone kills nobody:
/// this node's own probe must have failed, or the suspicion must be confirmed.
///
/// Source: Lifeguard, section IV.B, "Local Health Aware Suspicion".
struct Suspicion: Hashable, Sendable {
    var started: Instant
    let shortest: Duration
    let longest: Duration
    /// How many confirmations bring the wait down to `shortest`.
    let confirmationsNeeded: Int
    /// Whether a probe of this node has failed since the suspicion began.
    var isProbed = false
    /// How many of those failures this node has reported to others.
    var reportCount = 0
    /// Whether this node has accepted a quorum of accusations, and passed them on.
    var isAccepted = false
    /// Whether some member already lists the suspect as dead, so that it must refute.
    var needsRefutation = false
    /// Moves the deadline when this node itself stood still.
    var standstill: Duration = .zero

    /// When the wait ends; the first accuser is no confirmation.
    func deadline(accusers: Int) -> Instant {
        let confirmations = max(accusers - 1, 0)
        guard confirmations < confirmationsNeeded else { return started + shortest + standstill }
        let share =
            Logarithm.natural(confirmations + 1) / Logarithm.natural(confirmationsNeeded + 1)
        let wait = longest - (longest - shortest) * share
        return started + max(wait, shortest) + standstill
    }
}

import Model

/// The timer that runs until a suspected member is declared dead, and this node's progress in
/// checking the suspicion.
///
/// Each further accuser shortens the wait, from `longest` towards `shortest`. Expiry marks the
/// member dead only if this node's own probe failed or the suspicion is confirmed.
///
/// Source: Lifeguard, section IV.B, "Local Health Aware Suspicion".
struct Suspicion: Hashable, Sendable {
    var started: Instant
    let shortest: Duration
    let longest: Duration
    /// How many confirmations reduce the suspicion timeout to `shortest`.
    let confirmationsNeeded: Int
    /// Whether a probe by this node has failed since the suspicion began.
    var isProbed = false
    /// How many failed probes this node has reported to others.
    var reportCount = 0
    /// Whether this node has accepted a quorum of accusations, and passed them on.
    var isAccepted = false
    /// Whether the suspect must refute: a quorum accuses it, or some member lists it as dead.
    var needsRefutation = false
    /// How long this node itself has stalled; the suspicion's deadline is extended by as much.
    var standstill: Duration = .zero

    /// When the suspicion times out; each accuser after the first shortens the timeout, down to a
    /// minimum.
    func deadline(accusers: Int) -> Instant {
        let confirmations = max(accusers - 1, 0)
        guard confirmations < confirmationsNeeded else { return started + shortest + standstill }
        let share =
            Logarithm.natural(confirmations + 1) / Logarithm.natural(confirmationsNeeded + 1)
        let wait = longest - (longest - shortest) * share
        return started + max(wait, shortest) + standstill
    }
}

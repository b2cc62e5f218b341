import Model

/// Remembers what this node's packet counter was a moment ago.
///
/// A challenge reply includes that value, so that the challenger can accept recent packets and
/// reject replays of older ones.
struct CounterMarks: Hashable, Sendable {
    private var older: UInt64 = 0
    private var newer: UInt64 = 0
    private var newerAt: Instant

    /// How often the counter is sampled; packets older than two intervals count as replays.
    static let interval: Duration = .seconds(1)

    init(at now: Instant) {
        newerAt = now
    }

    /// The packet counter as it was one to two intervals ago.
    mutating func floor(at now: Instant, counter: UInt64) -> UInt64 {
        note(counter, at: now)
        return older
    }

    /// Records the counter; call it before sending each packet.
    mutating func note(_ counter: UInt64, at now: Instant) {
        let passed = now - newerAt
        guard passed >= CounterMarks.interval else { return }
        older = passed >= CounterMarks.interval * 2 ? counter : newer
        newer = counter
        newerAt = now
    }
}

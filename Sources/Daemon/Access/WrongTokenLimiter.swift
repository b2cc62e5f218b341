import Model

/// Blocks a source address for a while after too many wrong tokens.
struct WrongTokenLimiter {
    private struct Count {
        var wrong = 0
        var endsAt: Instant
    }

    private var counts: [PeerAddress?: Count] = [:]

    /// How many wrong tokens a source may send within `window`.
    static let wrongMax = 10
    /// How long wrong tokens are remembered, counted from the first one.
    static let window: Duration = .seconds(60)
    /// How many sources are tracked; beyond that the oldest is evicted.
    static let sourcesMax = 1_024

    /// Whether the source is still below its limit of wrong tokens.
    func admits(_ source: PeerAddress?, at now: Instant) -> Bool {
        guard let count = counts[source], count.endsAt > now else { return true }
        return count.wrong < WrongTokenLimiter.wrongMax
    }

    /// Counts a wrong token from this source.
    mutating func note(_ source: PeerAddress?, at now: Instant) {
        if let count = counts[source], count.endsAt > now {
            counts[source]?.wrong += 1
            return
        }
        if counts.count >= WrongTokenLimiter.sourcesMax {
            counts = counts.filter { $0.value.endsAt > now }
            if counts.count >= WrongTokenLimiter.sourcesMax,
                let oldest = counts.min(by: { $0.value.endsAt < $1.value.endsAt })
            {
                counts[oldest.key] = nil
            }
        }
        counts[source] = Count(wrong: 1, endsAt: now + WrongTokenLimiter.window)
    }
}

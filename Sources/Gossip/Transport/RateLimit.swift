package import Model

/// A token bucket whose burst size equals its rate per second.
package struct RateLimit: Hashable, Sendable {
    private let perSecond: Double
    private var left: Double
    private var at: Instant

    /// Starts with a full bucket; traps unless `perSecond` is positive.
    package init(perSecond: Int, at now: Instant) {
        precondition(perSecond > 0, "a rate limit lets something pass")
        self.perSecond = Double(perSecond)
        left = self.perSecond
        at = now
    }

    /// Takes one token from the bucket; returns `false` if there is none.
    package mutating func admits(at now: Instant) -> Bool {
        refill(at: now)
        guard left >= 1 else { return false }
        left -= 1
        return true
    }

    /// Whether the bucket has refilled completely.
    func isFull(at now: Instant) -> Bool {
        var copy = self
        copy.refill(at: now)
        return copy.left >= perSecond
    }

    private mutating func refill(at now: Instant) {
        left = min(perSecond, left + max((now - at).seconds, 0) * perSecond)
        at = max(at, now)
    }
}

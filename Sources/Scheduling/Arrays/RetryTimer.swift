import Model
import Table

/// The backoff for retrying a lock request: 1 s, doubled each time up to 16 s.
struct RetryTimer: Sendable {
    private static let doublingsMax = 4

    /// When the running wait ends.
    private(set) var due: Instant?
    private var doublings = 0

    /// Starts a wait, `factor` times as long as usual, unless one is running.
    mutating func start(factor: Int = 1, at now: Instant) {
        due = due ?? now + RestartBackoff.delay(doublings: doublings) * factor
    }

    /// Returns whether a wait has just ended; the next one is then longer.
    mutating func expires(at now: Instant) -> Bool {
        guard let end = due, end <= now else { return false }
        due = nil
        doublings = min(doublings + 1, RetryTimer.doublingsMax)
        return true
    }
}

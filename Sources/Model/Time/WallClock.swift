/// Converts monotonic time to wall time, by this node's possibly wrong clock.
package struct WallClock: Sendable {
    private let reading: WallTime
    private let readAt: Instant

    /// Anchors the clock to a wall time read at `now`.
    package init(_ reading: WallTime, at now: Instant) {
        self.reading = reading
        readAt = now
    }

    /// What the wall clock shows at an instant, going by its last reading.
    package func time(at instant: Instant) -> WallTime { reading + (instant - readAt) }
}

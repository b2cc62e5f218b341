import Model

/// Finds out whether this node's clock is a minute away from those of most nodes.
///
/// Unlike `ClockAgreement`, it works without timed tasks. It asks a few peers after a start or a
/// jump of the clock, and otherwise seldom, since a clock drifts slowly.
package struct ClockWatch: Sendable {
    /// How far off a clock must be: a minute, less the time that an answer may have taken.
    package static let leadMin: Duration = .seconds(59)
    /// The time between polls while the clock is right, and while it is not known to be.
    private static let (usualInterval, shortInterval): (Duration, Duration) = (
        .seconds(600), .seconds(10)
    )

    /// The peers that were asked last, and when.
    private var poll: (peers: [NodeID], time: Instant)?
    private var clocks: [NodeID: WallClock] = [:]
    private var isPollDue = true

    // MARK: Events

    /// Notes a jump of this node's wall clock against its monotonic clock.
    mutating func clockRead(jump: Duration) {
        if max(jump, .zero - jump) > ClockReadings.tolerance { isPollDue = true }
    }

    /// Asks these peers for the time, if that is due.
    mutating func poll(_ peers: [NodeID], own: WallTime, at now: Instant) -> [Action] {
        clocks = clocks.filter { peers.contains($0.key) }
        let isRight = clocks.count == peers.count && lead(of: own, at: now) == nil
        let interval = isRight ? Self.usualInterval : Self.shortInterval
        let isDue = isPollDue || poll.map { now - $0.time >= interval } ?? true
        let asked = isDue ? peers : peers.filter { poll?.peers.contains($0) != true }
        poll = (peers, isDue ? now : poll?.time ?? now)
        isPollDue = false
        return asked.map { .send(clock: .query(sent: now), to: $0) }
    }

    /// Records a peer's answer to the query that was sent at `asked`.
    mutating func record(_ time: WallTime, of peer: NodeID, asked: Instant, at now: Instant) {
        guard poll?.peers.contains(peer) == true, asked <= now, now - asked <= .seconds(1) else {
            return
        }
        clocks[peer] = WallClock(time, at: now)
    }

    // MARK: Queries

    /// How far this node's clock is ahead, or behind if negative; `nil` unless it is that far from
    /// at least half of all clocks that were compared, its own included.
    func lead(of own: WallTime, at now: Instant) -> Duration? {
        let leads = clocks.values.map { own - $0.time(at: now) }
            .filter { max($0, .zero - $0) >= Self.leadMin }.sorted()
        guard 2 * leads.count > poll?.peers.count ?? 0 else { return nil }
        return leads[leads.count / 2]
    }

    /// The time by this node's clock, or the median of the known clocks if that is earlier.
    func cautiousTime(own: WallTime, at now: Instant) -> WallTime {
        let times = (clocks.values.map { $0.time(at: now) } + [own]).sorted()
        return min(own, times[(times.count - 1) / 2])
    }
}

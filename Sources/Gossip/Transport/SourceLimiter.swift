package import Model

/// Rate-limits packets per source IP address, before they are verified.
///
/// When the table is full, sources whose bucket has refilled are forgotten. Sources that still do
/// not fit share one bucket.
package struct SourceLimiter: Sendable {
    private var sources: [[UInt8]: RateLimit] = [:]
    private var shared: RateLimit
    private var nextSweep: Instant
    private let packetsPerSecondMax: Int
    private let sourcesMax: Int

    /// How many sources have their own bucket.
    var count: Int { sources.count }

    /// Starts with full buckets.
    package init(
        at now: Instant, packetsPerSecondMax: Int = GossipConfiguration.packetsPerSecondMax,
        sourcesMax: Int = GossipConfiguration.sourcesMax
    ) {
        self.packetsPerSecondMax = packetsPerSecondMax
        self.sourcesMax = sourcesMax
        shared = RateLimit(perSecond: packetsPerSecondMax, at: now)
        nextSweep = now
    }

    /// Whether one more packet of this address may be verified now.
    package mutating func admits(_ source: PeerAddress, at now: Instant) -> Bool {
        if let isAdmitted = sources[source.ip]?.admits(at: now) { return isAdmitted }
        if sources.count >= sourcesMax { sweep(at: now) }
        guard sources.count < sourcesMax else { return shared.admits(at: now) }
        return sources[source.ip, default: RateLimit(perSecond: packetsPerSecondMax, at: now)]
            .admits(at: now)
    }

    /// Forgets sources whose bucket is full; runs at most once a second, to stay cheap in a flood.
    private mutating func sweep(at now: Instant) {
        guard nextSweep <= now else { return }
        nextSweep = now + .seconds(1)
        sources = sources.filter { !$0.value.isFull(at: now) }
    }
}

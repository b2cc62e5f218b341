import Model

/// The lowest chunks of one array that have no row, which this node offers to its stealer.
struct ChunkWindow: Sendable {
    /// A chunk for the stealer.
    struct Offer: Sendable {
        let number: Int
        /// For how long the chunk could have been claimed already; the steal delay counts from then.
        let waited: Duration
    }

    /// The chunks below `end` could be claimed at `time`.
    private struct Mark: Sendable {
        var end: Int
        var time: Instant
    }

    /// How often the gate's position is noted; longer than most steal delays.
    private static let markInterval: Duration = .seconds(1)
    /// With this many refused chunks the node's table is far behind, and the window slows down.
    private static let deferredCountHigh = 128
    /// It then pauses for `pause` after this many more.
    private static let pauseEvery = 64
    private static let pause: Duration = .milliseconds(250)

    /// The chunks that the stealer has.
    private(set) var offered = NumberSet()
    /// Every chunk below this one has begun, or is offered, deferred or returned.
    private var cursor = 0
    /// Chunks that the lock has answered for, and whose row is expected.
    private var deferred = NumberSet()
    /// Chunks to offer again.
    private var returned = NumberSet()
    private var retry = RetryTimer()
    private var pausedUntil: Instant?
    private var marks: (older: Mark, newer: Mark)?
    /// How many of the next offers need no steal delay.
    private var promptCount = 0
    /// The time in which chunks were on offer, less the time in which none was.
    ///
    /// The delay for missing data counts it as waited. A chunk's own time would not do: under a limit
    /// on parallel members each may wait only briefly, and the array would never leave its first nodes.
    private(set) var backlogTime = Duration.zero
    private var lastRefill: (time: Instant, hadOffers: Bool)?

    // MARK: Events

    /// A chunk has a row; returns whether the stealer had it.
    mutating func remove(_ number: Int) -> Bool {
        deferred.remove(number)
        return offered.remove(number)
    }

    /// Sets a chunk aside, and offers it again if no row comes: its holder may have crashed.
    mutating func setAside(_ number: Int, at now: Instant) {
        offered.remove(number)
        guard number < cursor, deferred.insert(number),
            deferred.count >= Self.deferredCountHigh, deferred.count.isMultiple(of: Self.pauseEvery)
        else { return }
        pausedUntil = now + Self.pause
    }

    /// A short chunk of this node has ended; the one that the gate lets in for it may follow at once.
    mutating func slotFreed() { promptCount += 1 }

    /// Takes back the offers of chunks that have begun, and returns them.
    mutating func withdraw(_ begun: NumberSet) -> [Int] {
        let gone = offered.ranges.flatMap(begun.parts)
        for range in gone { offered.remove(range) }
        return Array(gone.joined())
    }

    /// Takes back all offers, and returns them.
    mutating func withdrawAll() -> [Int] {
        defer { self = ChunkWindow() }
        return Array(offered.ranges.joined())
    }

    /// Offers up to `count` more chunks below `gateEnd`; retries wait `retryFactor` times as long.
    mutating func refill(
        count: Int, below gateEnd: Int, _ begun: NumberSet, retryFactor: Int, at now: Instant
    ) -> [Offer] {
        mark(gateEnd, at: now)
        retryDeferred(begun, factor: retryFactor, at: now)
        if let end = pausedUntil, end <= now { pausedUntil = nil }
        var offers: [Offer] = []
        while pausedUntil == nil, offers.count < count, let number = next(below: gateEnd, begun) {
            offered.insert(number)
            let isPrompt = offers.count < promptCount
            offers.append(Offer(number: number, waited: waited(number, isPrompt, at: now)))
        }
        promptCount = 0
        if let (time, hadOffers) = lastRefill {
            let sum = backlogTime + (hadOffers ? now - time : time - now)
            backlogTime = min(max(sum, .zero), StealPolicy.dataDelayLimit)
        }
        lastRefill = (now, !offered.isEmpty)
        return offers
    }

    /// When `refill` has something to do without another event.
    var nextDeadline: Instant? {
        var next = retry.due
        next.bringForward(to: pausedUntil)
        return next
    }

    // MARK: Helpers

    private mutating func next(below gateEnd: Int, _ begun: NumberSet) -> Int? {
        while let first = returned.first {
            let number = begun.firstMissing(from: first)
            returned.remove(first..<max(number, first + 1))
            if number == first { return number }
        }
        let number = begun.firstMissing(from: cursor)
        guard number < gateEnd else { return nil }
        cursor = number + 1
        return number
    }

    private mutating func retryDeferred(_ begun: NumberSet, factor: Int, at now: Instant) {
        if retry.expires(at: now) {
            let missing = deferred.ranges.flatMap(begun.gaps)
            for range in missing { returned.insert(range) }
            deferred = NumberSet()
            if missing.isEmpty { retry = RetryTimer() }
        }
        if !deferred.isEmpty { retry.start(factor: factor, at: now) }
    }

    private mutating func mark(_ gateEnd: Int, at now: Instant) {
        let mark = Mark(end: gateEnd, time: now)
        guard let newer = marks?.newer else { return marks = (mark, mark) }
        if now - newer.time >= Self.markInterval { marks = (newer, mark) }
    }

    /// A chunk that the gate has just let in waits in full, or all idle nodes would ask at once.
    private func waited(_ number: Int, _ isPrompt: Bool, at now: Instant) -> Duration {
        let mark = marks.flatMap { [$0.older, $0.newer].first { number < $0.end } }
        return max(mark.map { now - $0.time } ?? .zero, isPrompt ? Self.markInterval : .zero)
    }
}

import Model

/// Offers this node's stealer the lowest-numbered chunks of one array that are not in the task
/// table yet.
struct ChunkWindow: Sendable {
    /// A chunk for the stealer.
    struct Offer: Sendable {
        let number: Int
        /// How long the chunk has been claimable; this counts toward the steal delay.
        let waited: Duration
    }

    /// A record that the chunks numbered below `end` were claimable at `time`.
    private struct Mark: Sendable {
        var end: Int
        var time: Instant
    }

    /// How often the range of claimable chunks is sampled; longer than most steal delays.
    private static let markInterval: Duration = .seconds(1)
    /// How many chunks the task table may lag behind the lock before this node slows its offers.
    private static let deferredCountHigh = 128
    /// How many claims the lock answers between two pauses in chunk offers, while the task table
    /// lags behind the lock.
    private static let pauseEvery = 64
    private static let backlogTimeMax: Duration = .seconds(10)
    private static let pause: Duration = .milliseconds(250)

    /// The chunks currently offered to the stealer.
    private(set) var offered = NumberSet()
    /// Every chunk below this number has begun, or is in `offered`, `deferred` or `returned`.
    private var cursor = 0
    /// The chunks whose claims the lock has answered, but whose records the table still lacks.
    private var deferred = NumberSet()
    /// Chunks to offer again.
    private var returned = NumberSet()
    private var retry = RetryTimer()
    private var pausedUntil: Instant?
    private var marks: (older: Mark, newer: Mark)?
    /// How many of the next offers need no steal delay.
    private var promptCount = 0
    /// How long the array has had chunks on offer, minus how long it has had none.
    ///
    /// This time is deducted from the delay for missing data, so that the array spreads to more
    /// nodes. Deducting each chunk's own wait would not suffice: under `--max-parallel` it is too
    /// short.
    private(set) var backlogTime = Duration.zero
    private var lastRefill: (time: Instant, hadOffers: Bool)?

    // MARK: Events

    /// Removes a chunk that is now in the task table; returns whether it was on offer.
    mutating func remove(_ number: Int) -> Bool {
        deferred.remove(number)
        return offered.remove(number)
    }

    /// Stops offering a chunk for now.
    ///
    /// The chunk is offered again if its record does not arrive, since its holder may have crashed.
    mutating func setAside(_ number: Int, at now: Instant) {
        offered.remove(number)
        guard number < cursor, deferred.insert(number),
            deferred.count >= Self.deferredCountHigh, deferred.count.isMultiple(of: Self.pauseEvery)
        else { return }
        pausedUntil = now + Self.pause
    }

    /// Lets the next offer skip the steal delay, after a short chunk ended on this node.
    mutating func slotFreed() { promptCount += 1 }

    /// Withdraws the offers of chunks that have begun, and returns them.
    mutating func withdraw(_ begun: NumberSet) -> [Int] {
        let gone = offered.ranges.flatMap(begun.parts)
        for range in gone { offered.remove(range) }
        return Array(gone.joined())
    }

    /// Withdraws all offers, and returns them.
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
            backlogTime = min(max(sum, .zero), Self.backlogTimeMax)
        }
        lastRefill = (now, !offered.isEmpty)
        return offers
    }

    /// When `refill` is next due: the end of the retry wait or of a pause in offers.
    var nextDeadline: Instant? {
        var next = retry.due
        next.bringForward(to: pausedUntil)
        return next
    }

    // MARK: Helpers

    private mutating func next(below gateEnd: Int, _ begun: NumberSet) -> Int? {
        while let first = returned.first, first < gateEnd {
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

    /// How long a chunk has been claimable; 0 if new, so idle nodes don't all claim it at once.
    private func waited(_ number: Int, _ isPrompt: Bool, at now: Instant) -> Duration {
        let mark = marks.flatMap { [$0.older, $0.newer].first { number < $0.end } }
        return max(mark.map { now - $0.time } ?? .zero, isPrompt ? Self.markInterval : .zero)
    }
}

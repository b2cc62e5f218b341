import Model

/// Schedules lease renewals and tracks those that are unanswered.
struct RenewalTracker: Sendable {
    /// A renewal to send.
    struct Attempt: Sendable {
        let number: UInt64
        /// Whether the previous renewal is still unanswered.
        let isRetry: Bool
        /// How long the leader may delay this renewal to batch it with others.
        let batchDelay: Duration
    }

    /// A renewal that was sent and has no answer yet.
    struct Sent: Sendable {
        let sentAt: Instant
        let recipient: NodeID?
        /// The longest lease that the answer to this renewal may grant.
        var lengthMax = LockConfiguration.leaseLengthMax
    }

    /// How many unanswered renewals are remembered.
    private static let unansweredMax = 16

    /// When the next renewal is sent; `nil` without a session.
    private(set) var due: Instant?
    /// The number of the latest renewal, which keeps rising across sessions.
    private(set) var lastNumber: UInt64 = 0
    /// Whether the latest renewal is unanswered.
    private(set) var isAwaited = false
    private var unanswered: [UInt64: Sent] = [:]
    /// Whether the next renewal must not wait to be batched.
    private var isUrgent = true
    /// When the latest renewal times out.
    private var answerDue: Instant = .zero
    private var redirects = 0

    // MARK: Scheduling

    /// Starts over for a new session, with a renewal due at once.
    mutating func restart(at now: Instant, isUrgent: Bool) {
        stop(forgettingUnanswered: true)
        due = now
        redirects = 0
        self.isUrgent = isUrgent
    }

    /// Schedules no further renewal; answers to earlier ones still count.
    mutating func pause() { due = nil }

    /// Stops renewing because the session has lapsed.
    mutating func stop(forgettingUnanswered: Bool) {
        due = nil
        isAwaited = false
        if forgettingUnanswered { unanswered = [:] }
    }

    /// Reschedules the next lease renewal for `time`, unless it is already due earlier.
    ///
    /// If `time` has passed, the renewal is urgent and is not batched.
    mutating func advance(to time: Instant, at now: Instant) {
        guard time < due ?? .distantFuture else { return }
        isUrgent = time <= now
        due = max(time, now)
    }

    /// Makes the next renewal urgent and due by `time`, unless one is in flight.
    mutating func expedite(to time: Instant) {
        guard due != nil, !isAwaited else { return }
        isUrgent = true
        due.bringForward(to: time)
    }

    // MARK: Sending

    /// If a renewal is due, resets the redirect count and returns whether the last one timed out.
    mutating func checkTimeout(at now: Instant) -> Bool {
        guard let due, due <= now else { return false }
        redirects = 0
        return isAwaited && answerDue <= now
    }

    /// Records that a lease renewal is being sent.
    ///
    /// If it times out, the leader may have changed, so the retry asks for an immediate answer
    /// instead of a batched one.
    mutating func begin(
        to recipient: NodeID?, batchDelay: Duration, timeout: Duration, interval: Duration,
        at now: Instant
    ) -> Attempt {
        lastNumber += 1
        let attempt = Attempt(
            number: lastNumber, isRetry: isAwaited,
            batchDelay: isAwaited || isUrgent ? .zero : batchDelay)
        unanswered[lastNumber] = Sent(sentAt: now, recipient: recipient)
        if unanswered.count > Self.unansweredMax, let oldest = unanswered.keys.min() {
            unanswered[oldest] = nil
        }
        isUrgent = false
        isAwaited = true
        answerDue = now + min(timeout + attempt.batchDelay, interval)
        due = answerDue
        return attempt
    }

    /// Returns whether an unanswered renewal may follow one more redirect, and counts it.
    mutating func followRedirect() -> Bool {
        guard isAwaited, redirects < RequestQueue.redirectsMax else { return false }
        redirects += 1
        return true
    }

    /// Marks lease renewal `number` as answered and returns it; `nil` if it was not awaiting an
    /// answer.
    mutating func finish(_ number: UInt64) -> Sent? {
        guard let sent = unanswered.removeValue(forKey: number) else { return nil }
        if number == lastNumber {
            isAwaited = false
            redirects = 0
        }
        return sent
    }

    /// Caps the lease length of renewals in flight, so that a late answer cannot undo a shortening.
    mutating func limitUnanswered(to length: Duration) {
        unanswered = unanswered.mapValues {
            Sent(sentAt: $0.sentAt, recipient: $0.recipient, lengthMax: min($0.lengthMax, length))
        }
    }

    /// Schedules the next regular renewal, unless renewals are paused or one is in flight.
    mutating func scheduleNext(at time: Instant) {
        if !isAwaited, due != nil { due = time }
    }

    // MARK: Queries

    /// Whether this renewal went to `node` and is unanswered.
    func awaits(_ number: UInt64, from node: NodeID) -> Bool {
        unanswered[number]?.recipient == node
    }

    /// Whether any recent renewal went to `node` and is unanswered.
    func awaits(_ node: NodeID) -> Bool { unanswered.values.contains { $0.recipient == node } }
}

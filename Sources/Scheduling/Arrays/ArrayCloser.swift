import Model

/// Folds chunks' results into an array's summary, closes stopped chunks, and closes the array.
///
/// Any node may do each of these, any number of times. The first node in the array's
/// `CandidateRing` acts at once, and the others only after a while without progress.
struct ArrayCloser: Sendable {
    /// The most chunks that are closed at once: enough for four lock requests.
    static let batchMax = 256
    /// The minimum time between merges of results into the summary.
    private static let foldInterval: Duration = .milliseconds(250)
    /// How much longer each node waits to act than its predecessor in the array's `CandidateRing`.
    private static let backupDelay: Duration = .seconds(2)
    /// How long to wait for missing chunk results before closing an array, counted from its last
    /// progress.
    private static let resultsWait: Duration = .seconds(30)
    /// How long to wait for the missing result of a collected chunk before giving up on it.
    private static let collectedWait: Duration = .seconds(600)

    /// The time of the latest progress: a chunk closed, a result arrived, or the array was stopped.
    private var progressed: Instant
    /// Since when results have been waiting to be merged into the summary.
    private var unfoldedSince: Instant?
    /// The next chunk number to visit when closing the chunks of a stopped array.
    private var cursor = 0
    private var stopRetry = RetryTimer()
    private var closeRetry = RetryTimer()
    /// The lowest chunk not known to be closed, if it was collected before its result arrived here,
    /// and when that was noticed.
    private var missing: (number: Int, since: Instant)?

    init(at now: Instant) {
        progressed = now
    }

    // MARK: Events

    /// Records that a chunk's close or result arrived, or that the array was stopped.
    mutating func madeProgress(at now: Instant) { progressed = now }

    /// Records that results were merged into the summary.
    mutating func folded() { unfoldedSince = nil }

    /// Rewinds `cursor` to a chunk whose claim was released, so that `stopChunks` closes it.
    mutating func released(_ number: Int) { cursor = min(cursor, number) }

    // MARK: Steps

    /// Folds closed chunks into the array's summary, once that is due.
    mutating func fold(isNeeded: Bool, _ context: ArrayContext, into step: inout ArrayStep) {
        guard isNeeded else { return unfoldedSince = nil }
        let since = unfoldedSince ?? context.now
        step.folds = isTurn(after: since + Self.foldInterval, context, &step)
        unfoldedSince = step.folds ? nil : since
    }

    /// Closes the next batch of a stopped array's chunks, except those that their holders close.
    ///
    /// Only chunks below `progress.gateEnd` are closed. The lock ignores the close of a claimed
    /// chunk, so passes repeat until all are closed.
    mutating func stopChunks(
        _ progress: ArrayProgress, isAttended: (Int) -> Bool, _ context: ArrayContext,
        into step: inout ArrayStep
    ) {
        if stopRetry.expires(at: context.now) { cursor = 0 }
        var number = progress.closed.firstMissing(from: cursor)
        if number < progress.gateEnd {
            guard cursor > 0 || isTurn(after: progressed, context, &step) else { return }
            guard context.mayClose else { return step.waitsToClose = true }
        }
        for _ in 0..<Self.batchMax where number < progress.gateEnd {
            if !isAttended(number) { step.stopped.append(number) }
            cursor = number + 1
            number = progress.closed.firstMissing(from: cursor)
        }
        guard number >= progress.gateEnd else { return step.wake(at: context.soon) }
        stopRetry.start(at: context.now)
        step.wake(at: stopRetry.due)
    }

    /// Closes an array that has ended.
    mutating func close(
        as outcome: TaskOutcome, _ context: ArrayContext, into step: inout ArrayStep
    ) {
        if closeRetry.due == nil || closeRetry.expires(at: context.now) {
            guard isTurn(after: progressed, context, &step) else { return }
            guard context.mayClose else { return step.waitsToClose = true }
            step.folds = true
            step.outcome = outcome
            closeRetry.start(at: context.now)
        }
        step.wake(at: closeRetry.due)
    }

    /// Whether all results have arrived, or the wait for the missing ones has timed out.
    func hasAllResults(
        _ progress: ArrayProgress, _ context: ArrayContext, into step: inout ArrayStep
    ) -> Bool {
        let end = progressed + Self.resultsWait
        if progress.unreadable.isEmpty || end <= context.now { return true }
        step.wake(at: end)
        return false
    }

    /// Whether this node has waited long enough to learn why the array stopped; it may never learn.
    func hasWaitedForCause(_ context: ArrayContext, into step: inout ArrayStep) -> Bool {
        if progressed + Self.resultsWait <= context.now { return true }
        // Poll: the array gets no event when a parent is collected.
        step.wake(at: context.now + Self.backupDelay)
        return false
    }

    /// Gives up on collected chunks whose results were lost with the nodes that had them.
    ///
    /// It first waits for `collectedWait`, since anti-entropy normally delivers the results soon
    /// after the collection. The wait restarts whenever this node has no lease.
    mutating func giveUpCollected(
        _ progress: ArrayProgress, isCollected: (Int) -> Bool, _ context: ArrayContext,
        into step: inout ArrayStep
    ) {
        let lowest = progress.closed.firstMissing(from: 0)
        guard !progress.begun.contains(lowest), isCollected(lowest) else { return missing = nil }
        if missing?.number != lowest || !context.isLeaseHeld { missing = (lowest, context.now) }
        step.wake(at: context.now + Self.backupDelay)
        guard let missing, context.now - missing.since >= Self.collectedWait else { return }
        let chunks = progress.begun.gaps(in: lowest..<progress.gateEnd).joined()
        step.givenUp = chunks.prefix(Self.batchMax).filter(isCollected)
    }

    /// Whether this node's turn has come for work that is due at `start`; if not, sets a wake-up.
    private func isTurn(after start: Instant, _ context: ArrayContext, _ step: inout ArrayStep)
        -> Bool
    {
        let turn = start + Self.backupDelay * context.place
        // Recheck soon: this node's place in the ring changes with membership.
        if turn > context.now { step.wake(at: min(turn, context.now + Self.backupDelay)) }
        return turn <= context.now
    }
}

import Model

/// Folds one array's results, closes its chunks when it is stopped, and closes it when it has ended.
///
/// Any node may do each of these, any number of times. The first node in the array's ring does them
/// at once, and each other one only after the array has made no progress for a while.
struct ArrayCloser: Sendable {
    /// How many chunks one step closes at most; four full requests to the lock.
    static let batchMax = 256
    /// How often results are folded at most.
    private static let foldInterval: Duration = .milliseconds(250)
    /// How much longer each node waits than the one before it in the ring.
    private static let backupDelay: Duration = .seconds(2)
    /// How long the close waits for results that the summary names, while none arrives.
    private static let resultsWait: Duration = .seconds(30)
    /// How long a collected chunk may lack a result before it is given up.
    private static let collectedWait: Duration = .seconds(600)

    /// When the array last got a close or a result, or was stopped.
    private var progressed: Instant
    /// Since when there is something to fold, and nobody has folded.
    private var unfoldedSince: Instant?
    /// The pass that closes stopped chunks goes on here.
    private var cursor = 0
    private var stopRetry = RetryTimer()
    private var closeRetry = RetryTimer()
    /// The lowest open chunk, if it is collected, and since when that is known.
    private var missing: (number: Int, since: Instant)?

    init(at now: Instant) {
        progressed = now
    }

    // MARK: Events

    /// The array has got a close or a result, or was stopped.
    mutating func madeProgress(at now: Instant) { progressed = now }

    /// The summary has grown.
    mutating func folded() { unfoldedSince = nil }

    /// Nobody holds a chunk any more.
    mutating func released(_ number: Int) { cursor = min(cursor, number) }

    // MARK: Steps

    /// Folds closed rows into the summary once that is due.
    mutating func fold(isNeeded: Bool, _ context: ArrayContext, into step: inout ArrayStep) {
        guard isNeeded else { return unfoldedSince = nil }
        let since = unfoldedSince ?? context.now
        step.folds = isTurn(after: since + Self.foldInterval, context, &step)
        unfoldedSince = step.folds ? nil : since
    }

    /// Closes the next open chunks below the gate, except those that a node will close itself.
    ///
    /// The lock does not answer for a chunk that is held, so passes repeat until all are closed.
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

    /// Whether every result is here, or the missing ones were lost with the node that folded them.
    func hasAllResults(
        _ progress: ArrayProgress, _ context: ArrayContext, into step: inout ArrayStep
    ) -> Bool {
        let end = progressed + Self.resultsWait
        if progress.unreadable.isEmpty || end <= context.now { return true }
        step.wake(at: end)
        return false
    }

    /// Whether the cause of a stop would have arrived, unless it was lost with the node that knew it.
    func hasWaitedForCause(_ context: ArrayContext, into step: inout ArrayStep) -> Bool {
        if progressed + Self.resultsWait <= context.now { return true }
        // No event of the array tells that a parent was collected.
        step.wake(at: context.now + Self.backupDelay)
        return false
    }

    /// Gives up chunks that were collected by nodes which were then lost with their results.
    ///
    /// Repair brings the summary right after the collected births, so this needs a long wait, all
    /// of it in touch with the lock.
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
        // The place changes with the members.
        if turn > context.now { step.wake(at: min(turn, context.now + Self.backupDelay)) }
        return turn <= context.now
    }
}

package import Model
import Table

/// One array as a node sees it: its progress, whether it is stopped, and what the node does next.
package struct TrackedArray: Sendable {
    /// If a chunk ran for less than this, the next chunk skips the steal delay, which would be long
    /// compared with its run time.
    private static let shortRun: Duration = .seconds(1)

    let names: PartNames
    private let mutation: NodeMutation?
    /// Whether this node can run the chunks at all.
    var isEligible = false
    /// The progress of the array's chunks.
    package private(set) var progress: ArrayProgress
    private var window = ChunkWindow()
    private var closer: ArrayCloser
    var startFailures: StartFailures
    /// The chunks in the task table that may not start yet; each is reconsidered when the array
    /// allows it to start.
    private var parked = NumberSet()
    /// Whether a user has canceled the array.
    package private(set) var isCanceled = false
    /// The array's outcome, once the lock has committed its close.
    package private(set) var outcome: TaskOutcome?
    /// The outcome that fails the array if a task that it depends on was collected too early.
    private var orphanedOutcome: TaskOutcome?
    /// Whether its dependencies, a hold or a bulk cancel keep the array from starting chunks.
    private(set) var isHeldBack = true
    /// The earliest chunk start that this node has seen.
    package private(set) var started: WallTime?
    /// Whether this node has stopped waiting for chunks' results after the last chunk was closed.
    private var hasAllResults = false
    private var isChanged = false
    /// The queue of the array's chunks, and whether those on offer are in another one.
    private var line: (key: QueueKey?, isNew: Bool) = (nil, false)

    init(
        _ id: TaskID, _ spec: ArraySpec, inputsWait: Duration, mutation: NodeMutation?,
        at now: Instant
    ) {
        names = PartNames(array: id)
        self.mutation = mutation
        progress = ArrayProgress(spec)
        closer = ArrayCloser(at: now)
        startFailures = StartFailures(wait: inputsWait)
    }

    // MARK: Events

    /// Applies a change of the array's own record.
    mutating func update(array record: TaskRecord, at now: Instant) {
        var isNews = isCanceled != record.isCancelRequested || outcome != record.outcome
        isCanceled = record.isCancelRequested
        if outcome == nil, let cancels = record.outcome?.reason.cancels { progress.settle(cancels) }
        outcome = record.outcome
        for run in record.summary.runs where progress.close(Range(run.chunks), as: run.end) {
            isNews = true
        }
        if let array = record.spec.array, progress.throttle(to: array.parallelMax) { isNews = true }
        let key = QueueKey(record.spec)
        line = (key, line.isNew || line.key != nil && line.key != key)
        closer.folded()
        if isNews { madeProgress(at: now) }
    }

    mutating func update(_ page: ResultPage, number: Int, at now: Instant) {
        guard progress.read(page, number: number) else { return }
        if started == nil { started = page.entries.compactMap(\.result.started).min() }
        madeProgress(at: now)
    }

    /// Applies a chunk's row; returns whether the chunk was still on offer to the stealer.
    mutating func update(row: TaskRecord, number: Int, node: NodeID, at now: Instant) -> Bool {
        let attempt = row.latestAttempt
        if let time = attempt?.started { started = min(started ?? time, time) }
        isChanged = true
        guard let outcome = row.outcome else {
            progress.setOpenRow(number, to: row.state)
            if row.state == .queued { closer.released(number) }
            return window.remove(number)
        }
        let isNews =
            outcome.kind == .canceled && attempt == nil
            ? progress.close(number..<number + 1, as: .stopped) : progress.read(outcome, of: number)
        if isNews { madeProgress(at: now) }
        if isNews, attempt?.node == node, let start = attempt?.started, let end = attempt?.ended,
            end - start < Self.shortRun
        {
            window.slotFreed()
        }
        parked.remove(number)
        return window.remove(number)
    }

    /// Forgets a chunk's record after its collection, without assuming any result for the chunk.
    mutating func rowRemoved(_ number: Int, at now: Instant) {
        guard !progress.closed.contains(number) else { return }
        progress.setOpenRow(number, to: nil)
        window.setAside(number, at: now)
        isChanged = true
    }

    /// Handles the lock's answer to the claim of a chunk that is not in the task table yet.
    mutating func answered(_ number: Int, at now: Instant) { window.setAside(number, at: now) }

    /// Applies the verdict on the array's dependencies.
    mutating func review(_ verdict: DependencyVerdict, isHeldBack: Bool, at now: Instant) {
        self.isHeldBack = isHeldBack
        guard case .parentCollected(let outcome) = verdict, orphanedOutcome == nil else { return }
        orphanedOutcome = outcome
        madeProgress(at: now)
    }

    /// Whether a chunk may start now; if not, `ArrayStep.admitted` will list the chunk when it may
    /// start.
    mutating func admits(_ number: Int) -> Bool {
        if mayStartChunks, number < gateEnd { return true }
        if !isStopped { parked.insert(number) }
        return false
    }

    /// Works out what the node does next for the array.
    mutating func step(
        _ context: ArrayContext, _ table: TaskTable, isAttended: (TaskRecord) -> Bool
    ) -> ArrayStep {
        var step = ArrayStep()
        step.isStopped = isStopped
        let id = names.array
        offerChunks(context, into: &step)
        closer.fold(isNeeded: table.hasUnfoldedChunks(of: id), context, into: &step)
        if isOver {
            let hasAll = closer.hasAllResults(progress, context, into: &step)
            if hasAll, !hasAllResults { (hasAllResults, isChanged) = (true, true) }
            if hasAll, outcome == nil, findCause(context, table, into: &step) {
                closer.close(as: namingCancels(finalOutcome), context, into: &step)
            }
        } else {
            closer.giveUpCollected(
                progress, isCollected: { table.isCollected(ChunkID(array: id, number: $0)) },
                context, into: &step)
            if isStopped {
                closer.stopChunks(
                    progress,
                    isAttended: {
                        table.chunkRow(ChunkID(array: id, number: $0)).map(isAttended) ?? false
                    }, context, into: &step)
            }
        }
        step.isChanged = isChanged
        isChanged = false
        return step
    }

    /// Withdraws all chunks offered to the stealer, and returns their numbers.
    mutating func withdrawAll() -> [Int] { window.withdrawAll() }

    // MARK: Queries

    /// How many chunks without a row are on offer to the stealer.
    var offeredCount: Int { window.offered.count }

    /// Whether this node would claim chunks, if there are any.
    var wantsChunks: Bool { isEligible && mayStartChunks && hasUnbegunChunks }

    /// Whether any chunk is still open and has no row.
    var hasUnbegunChunks: Bool { progress.begun.count < progress.spec.chunkCount }

    /// Whether the array is unfinished and any chunk has started; individually canceled array
    /// members do not count as started.
    package var isRunning: Bool {
        outcome == nil && (started != nil || progress.finished.count > progress.canceled.count)
    }

    /// Whether no chunk runs or will start.
    package var isOver: Bool {
        progress.hasEnded || wasNeverRunnable || mutation.isOn(.endsArrayOnFlag) && isCanceled
            || mutation.isOn(.endsArrayAtThrottle)
                && progress.closed.firstMissing(from: 0) >= gateEnd
    }

    /// Whether this node has the array's final outcome and all its chunks' results.
    package var hasEnded: Bool {
        outcome != nil && isOver && (hasAllResults || progress.unreadable.isEmpty)
    }

    /// Whether this node closes the array's remaining chunks instead of starting them.
    ///
    /// One stopped chunk is enough to stop the array, since the array's cancel flag may have been
    /// lost with the node that set it.
    var isStopped: Bool {
        isCanceled || hasTooManyFailures || orphanedOutcome != nil || outcome != nil
            || progress.hasStoppedChunks && !mutation.isOn(.countsStoppedChunks)
    }

    /// Why no more chunks start, if the array was stopped before its last chunk.
    package var stopReason: String? {
        if wasNeverRunnable { return outcome?.reason.message }
        guard isStopped, progress.finished.count < progress.spec.chunkCount else { return nil }
        if isCanceled || outcome?.kind == .canceled { return "the array was canceled" }
        if hasTooManyFailures { return "--max-failures \(progress.spec.failuresMax) was reached" }
        return (orphanedOutcome ?? outcome)?.reason.message ?? "the array was stopped"
    }

    /// Adds `FinalCancels` to the array's outcome, so that its member counts are final.
    func namingCancels(_ close: TaskOutcome) -> TaskOutcome {
        let cancels = progress.cancels(from: close.isOfUnrunnableArray ? 0 : progress.gateEnd)
        guard cancels.start < progress.spec.chunkCount else { return close }
        var close = close
        close.reason = OutcomeReason(close.reason.text, cancels: cancels)
        return close
    }

    // MARK: Rules

    private var mayStartChunks: Bool { !isHeldBack && !isStopped }

    private var gateEnd: Int {
        guard mutation.isOn(.countsStoppedChunks) else { return progress.throttleEnd }
        return min(progress.throttle + progress.closed.count, progress.spec.chunkCount)
    }

    private var hasTooManyFailures: Bool {
        progress.certainFailureCount >= progress.spec.failuresMax
    }

    /// Whether the array was closed because a dependency can never be met.
    ///
    /// Its chunks then need not be closed, since no node can have started one.
    private var wasNeverRunnable: Bool { outcome?.isOfUnrunnableArray ?? false }

    /// The outcome of an array that is over.
    private var finalOutcome: TaskOutcome {
        let spec = progress.spec
        let isWhole = progress.finished.count == spec.chunkCount
        if !isWhole, isCanceled || !hasTooManyFailures {
            return (isCanceled ? nil : orphanedOutcome) ?? TaskOutcome(kind: .canceled)
        }
        let (failed, lost) = (progress.failedMemberCount, progress.lostMemberCount)
        guard failed + lost > 0 else {
            return TaskOutcome(kind: .complete, exit: ExitStatus(code: 0))
        }
        var reason = "\(failed + lost) of \(spec.indices.count) members failed"
        if lost > 0 { reason += " (\(lost) lost)" }
        if !isWhole { reason += "; stopped at --max-failures \(spec.failuresMax)" }
        return TaskOutcome(kind: .failed, exit: ExitStatus(code: 1), reason: OutcomeReason(reason))
    }

    /// Finds out why another node stopped the array's chunks; returns whether to close the array.
    ///
    /// The cause may be that a parent task was collected too early, in which case the array must
    /// end as failed, not canceled. So this node waits a while for news of such a collection.
    private mutating func findCause(
        _ context: ArrayContext, _ table: TaskTable, into step: inout ArrayStep
    ) -> Bool {
        guard progress.hasStoppedChunks, !isCanceled, !hasTooManyFailures, orphanedOutcome == nil,
            let dependencies = table.record(names.array)?.spec.dependencies, !dependencies.isEmpty
        else { return true }
        let collected = dependencies.first { $0.birth.map { table.isCollected($0) } ?? false }
        orphanedOutcome = collected.map { TaskOutcome(collectedParent: $0.parent) }
        return collected != nil || closer.hasWaitedForCause(context, into: &step)
    }

    private mutating func madeProgress(at now: Instant) {
        closer.madeProgress(at: now)
        isChanged = true
    }

    private mutating func offerChunks(_ context: ArrayContext, into step: inout ArrayStep) {
        guard mayStartChunks else { return step.withdrawn = window.withdrawAll() }
        step.admitted = Array(parked.parts(of: 0..<gateEnd).joined().prefix(ArrayCloser.batchMax))
        if let last = step.admitted.last {
            parked.remove(0..<last + 1)
            step.wake(at: context.soon)
        }
        guard isEligible else { return step.withdrawn = window.withdrawAll() }
        let isStale = line.isNew || window.offered.first(from: gateEnd) != nil
        step.withdrawn = isStale ? window.withdrawAll() : window.withdraw(progress.begun)
        line.isNew = false
        step.waitsToBegin = !context.mayBegin
        step.offered = window.refill(
            count: context.mayBegin ? context.windowCount - window.offered.count : 0,
            below: gateEnd, progress.begun, retryFactor: 1 + context.rank, at: context.now)
        step.backlogTime = window.backlogTime
        step.wake(at: window.nextDeadline)
    }
}

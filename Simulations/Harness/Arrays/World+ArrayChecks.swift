import Cluster
import Lock
import Model
import NodeInspection
import ProtocolInspection

@testable import Reports

/// Checks the invariants of arrays at every step, against the containers and the outcomes in the
/// lock.
extension World {
    /// The `Job` that submitted `task`, or that submitted its owner if `task` is a chunk or rank.
    func job(owning task: TaskID) -> Job? {
        job(of: arrayChecker.chunk(of: task)?.array ?? ranks.owners[task] ?? task)
    }

    /// The `ChunkID` of `task`, or `nil` if it is no chunk; on a cache miss, asks the node on
    /// `machine`.
    func chunk(_ task: TaskID, on machine: Machine) -> ChunkID? {
        guard arrays.share > 0, clients.number(of: task) == nil else { return nil }
        if let known = arrayChecker.chunk(of: task) { return known }
        guard let chunk = machine.node?.ask({ $0.chunkID(of: task) }) else { return nil }
        arrayChecker.identify(task, as: chunk)
        return chunk
    }

    // MARK: Closes

    /// Whether the run needs to know what the lock has closed.
    var readsCloses: Bool { arrays.share > 0 || faults.has(.recover) || timed.zone != nil }

    /// Reads which tasks a node's replica of the lock has newly closed, before the node can act on
    /// that.
    func readCloses(from machine: Machine) {
        guard readsCloses, let node = machine.node else { return }
        let last = arrayChecker.lastRead
        let committed = node.lockCommitted
        let applied = FencingToken(generation: committed.generation, index: node.lockAppliedIndex)
        guard applied > last, !machine.hasFormerLog(committed) else { return }
        arrayChecker.lastRead = applied
        let start = applied.generation == last.generation ? last.index : 0
        var fresh: [(close: CommittedClose, chunk: ChunkID?)] = []
        for close in node.lockReplica.closes(after: start) {
            guard let known = arrayChecker.close(of: close.task) else {
                fresh.append((close, arrayChecker.closed(close)))
                continue
            }
            if known != close.outcome {
                checker.fail("the lock closed task \(close.task) a second time", at: now)
            }
        }
        for (close, chunk) in fresh {
            checkTimedClose(close)
            guard let job = job(owning: close.task) else { continue }
            if let chunk {
                checkClose(close, of: chunk, job)
            } else if let ledger = arrayChecker.ledgers[job.id] {
                checkClose(close.outcome, ofArray: job, ledger)
            } else if isEndedByParents(job, close.outcome) {
                checker.closed(job.id, as: close.outcome.kind.shownState)
            }
        }
    }

    /// Checks a chunk that the lock has closed: its outcome must be justified, and it must be
    /// within the array's `parallelMax` window.
    ///
    /// Without the window rule, stopping an array could cost a lock operation for every chunk.
    private func checkClose(_ close: CommittedClose, of chunk: ChunkID, _ job: Job) {
        guard let ledger = arrayChecker.ledgers[job.id] else { return }
        let outcome = close.outcome
        if isMemberCancel(outcome, of: chunk, job) {
            return checker.closed(close.task, as: .failed)
        }
        if !ledger.isInWindow(chunk.number) {
            checker.fail("the lock closed \(name(chunk)) beyond the array's window", at: now)
        }
        var status = TaskStatus(
            id: close.task, state: outcome.kind.shownState, spec: job.spec, exit: outcome.exit,
            attempt: 0, isCancelRequested: false, isUnconfirmed: false,
            submitted: WallTime(milliseconds: 0), reason: outcome.reason.message)
        status.outputs = outcome.storedOutputs
        let isStopped =
            job.isCancelRequested || ledger.hasTooManyFailures || hasCollectedParent(job)
        // All chunks share their inputs, so if one timed out waiting for them, the others may fail
        // too.
        checker.saw(
            status, wasCancelRequested: isStopped, lackedInputs: treeChecker.lackedInputs(job.id),
            by: "the lock, as \(name(chunk))", at: now)
        switch outcome.kind {
        case .canceled: count(.chunkStopped)
        case .lost: count(.chunkLost)
        case .failed where outcome.storedOutputs.failedMembers != nil: count(.chunkPartlyFailed)
        case .failed, .complete: break
        }
    }

    /// Checks that an array's outcome matches the outcomes of its chunks, and that no chunk can
    /// still run.
    private func checkClose(_ outcome: TaskOutcome, ofArray job: Job, _ ledger: ArrayLedger) {
        checker.closed(job.id, as: outcome.kind.shownState)
        historyChecker.ended(job.id, at: now)
        let subject = "the lock closed array \(job.id) as \(outcome.kind)"
        if liveChunkCount(of: job.id) > 0 {
            checker.fail("\(subject) while a chunk runs", at: now)
        }
        if !ledger.isSealed, unmetParent(of: job) == nil {
            checker.fail("\(subject) while a stale node can start a chunk", at: now)
        }
        if let start = outcome.reason.cancels?.start, ledger.isInWindow(start),
            unmetParent(of: job) == nil
        {
            checker.fail("\(subject), and passes over chunk \(start) of its window", at: now)
        }
        guard !isEndedByParents(job, outcome) else { return }
        if let objection = ledger.objection(to: outcome.kind, isCancelDue: job.isCancelRequested) {
            checker.fail("\(subject), but \(objection)", at: now)
        }
        switch outcome.kind {
        case .complete: count(.arrayComplete)
        case .failed: count(ledger.isFinished ? .arrayFailed : .arrayStoppedByFailures)
        case .canceled, .lost: count(job.isHuge ? .hugeArrayCanceled : .arrayCanceled)
        }
        if ledger.finishedChunks.last ?? 0 >= ResultPage.chunkCount {
            count(.arrayWithSeveralPages)
        }
    }

    // MARK: Containers

    /// Checks that a container of an array belongs to a chunk, with the right command and members.
    func checkChunk(_ spec: TaskSpec, _ id: ContainerID, on machine: Machine) {
        guard spec.arrayRole != nil else { return }
        guard let chunk = spec.chunk, let job = job(of: chunk.array),
            let ledger = arrayChecker.ledgers[chunk.array],
            arrayChecker.parts(of: chunk.array).id(ofChunk: chunk.number) == id.task
        else { return checker.fail("\(machine.name) created \(id), which is no chunk", at: now) }
        arrayChecker.identify(id.task, as: ChunkID(array: chunk.array, number: chunk.number))
        if spec.command != job.spec.command || chunk.entries != ledger.spec.entries
            || !chunk.indices.elementsEqual(ledger.indices(ofChunk: chunk.number))
        {
            checker.fail("\(machine.name) created \(id) with the wrong members", at: now)
        }
    }

    /// Checks that a chunk starts only while its array is unfinished, and within the array's
    /// `parallelMax` window.
    func checkChunkStart(_ id: ContainerID, on machine: Machine) {
        guard let chunk = arrayChecker.chunk(of: id.task),
            let ledger = arrayChecker.ledgers[chunk.array]
        else { return }
        let subject = "\(name(chunk)) started on \(machine.name)"
        count(.chunkStarted)
        if !arrayChecker.didStart(id.task, of: chunk.array) { count(.chunkRestarted) }
        if ledger.spec.entries != nil { count(.chunkWithEntries) }
        let liveCount = liveChunkCount(of: chunk.array)
        let limit = updates.highestThrottles[chunk.array] ?? ledger.spec.parallelMax
        if liveCount == limit { count(.parallelLimitReached) }
        if arrayChecker.close(of: chunk.array) != nil {
            checker.fail("\(subject) after the array had ended", at: now)
        } else if liveCount > limit {
            checker.fail("\(subject), so that \(liveCount) run; the limit is \(limit)", at: now)
        } else if !ledger.isInWindow(chunk.number, parallelMax: limit) {
            checker.fail("\(subject) beyond the array's window", at: now)
        }
    }

    private func liveChunkCount(of array: TaskID) -> Int {
        arrayChecker.startedChunks(of: array).count(where: checker.isLive)
    }

    func name(_ chunk: ChunkID) -> String { "chunk \(chunk.number) of array \(chunk.array)" }
}

import Content
import Lock
import Messaging
import Model
import Table

/// Handles each attempt from its program's exit until its task is closed or its claim released.
///
/// In order: take the final checkpoint, store the outputs, write the terminal row, copy all that to
/// a second node, notify the lock. Each wait is bounded, and continues even if the lease is lost.
struct AttemptEndings: Sendable {
    private enum Step: Sendable {
        /// The outputs are being stored; carries the attempt's last checkpoint, if known.
        case storing(Allocation, ExitStatus, Checkpoint?)
        /// A killed container's files are being stored; `reason` is set if the container vanished.
        case salvaging(Allocation, reason: String?)
        /// The attempt's row is written; the close or release is sent once these trees are copied.
        case copying(Set<BlobDigest>, settlement: Action, since: Instant)
    }

    /// How long a task's last attempt waits for its outputs to be copied before closing the task.
    ///
    /// Copying continues afterwards. If the node dies during the wait, the task counts as lost.
    static let lastAttemptWait: Duration = .seconds(1)

    private let timing: BlobTiming
    private let mutation: NodeMutation?
    private var steps: [ContainerID: Step] = [:]
    /// The ending attempts whose claims are not held by any session of this node.
    private var unclaimed: Set<ContainerID> = []

    init(timing: BlobTiming, mutation: NodeMutation?) {
        self.timing = timing
        self.mutation = mutation
    }

    /// Whether the container's files are still being read into the blob store.
    func isStoring(_ id: ContainerID) -> Bool {
        switch steps[id] {
        case .storing, .salvaging: true
        case .copying, nil: false
        }
    }

    /// Whether nothing is being stored or copied.
    var isIdle: Bool { steps.isEmpty }

    // MARK: Events

    /// Handles the program's exit; a `failure` means that it never started.
    mutating func begin(
        _ allocation: Allocation, _ exit: ExitStatus, failure: String?,
        _ context: ExecutionContext, _ table: TaskTable
    ) -> [Action] {
        let (id, spec) = (allocation.id, allocation.spec)
        let row = table.attempt(id)
        let reported = row?.outputs ?? AttemptOutputs()
        // If an earlier daemon already reported the end, keep its outputs.
        let isReported = !reported.isEmpty || row.map { $0.phase > .lost } ?? false
        guard failure == nil, allocation.phase != .creating, !isReported,
            allocation.endCause != .forfeited
        else { return report(allocation, exit, reason: failure ?? "", reported, context) }
        var allocation = allocation
        allocation.ended = min(allocation.ended ?? context.wallTime, context.wallTime)
        steps[id] = .storing(allocation, exit, nil)
        if spec.checkpoint != nil, !mutation.isOn(.skipsFinalCheckpoint) {
            return markExit(of: id, table) + [.checkpoints(.finish(id, spec, exit))]
        }
        let needsMark = allocation.filesToKeep != nil || !context.isLeaseHeld
        return (needsMark ? markExit(of: id, table) : []) + storeOutputs(of: allocation, context)
    }

    /// Stores the files of a task's last attempt, which was lost although its node is up.
    mutating func salvage(
        _ allocation: Allocation, reason: String?, _ context: ExecutionContext, _ table: TaskTable
    ) -> [Action] {
        var allocation = allocation
        allocation.ended = min(allocation.ended ?? context.wallTime, context.wallTime)
        let id = allocation.id
        steps[id] = .salvaging(allocation, reason: reason)
        let unleased: [Action] = allocation.endCause == .forfeited ? [.unleasedContainerEnded] : []
        // An earlier daemon may have reported the outputs already.
        let reported = table.attempt(id)?.outputs ?? AttemptOutputs()
        return unleased
            + (reported.isEmpty
                ? storeOutputs(of: allocation, context) : stored(id, reported, context))
    }

    /// The final checkpoint is recorded, or could not be taken.
    mutating func checkpointTaken(
        _ id: ContainerID, _ last: Checkpoint?, _ context: ExecutionContext
    ) -> [Action] {
        guard case .storing(let allocation, let exit, _) = steps[id] else { return [] }
        steps[id] = .storing(allocation, exit, last)
        return storeOutputs(of: allocation, context)
    }

    /// Resumes ending an attempt whose row an earlier daemon wrote, and whose container is gone.
    mutating func resume(_ allocation: Allocation, of record: TaskRecord, at now: Instant)
        -> [Action]
    {
        let id = allocation.id
        let trees = record.latestAttempt?.outputs.trees ?? []
        // Treat the attempt's claim as lost until the lock confirms it for a new session.
        unclaimed.insert(id)
        return copy(trees, of: allocation, then: .lock(LeaseKeeper.giveBack(id, record)), at: now)
    }

    /// Handles the stored outputs; a reply after the timeout is ignored.
    mutating func stored(
        _ id: ContainerID, _ outputs: AttemptOutputs, _ context: ExecutionContext
    ) -> [Action] {
        var outputs = outputs
        if case .salvaging(let allocation, let reason) = steps[id] {
            let ending = AttemptReport(allocation, context, outputs: outputs).vanished(
                reason: reason)
            return ending.row + settle(id, ending.settlement) + [.supervisor(.removeOnceStored(id))]
        }
        guard case .storing(var allocation, let exit, let checkpoint) = steps[id] else { return [] }
        outputs.checkpoint = checkpoint
        // Remove the warning about inputs from the attempt's note: `outputs` already holds it, and
        // the attempt row has no room for it twice.
        if let notice = outputs.inputNotice, allocation.note.hasPrefix(notice) {
            allocation.note = String(allocation.note.dropFirst(notice.count + "; ".count))
        }
        return report(allocation, exit, reason: "", outputs, context)
    }

    /// Storing has timed out: reports the exit without outputs.
    mutating func storeOverdue(_ id: ContainerID, _ context: ExecutionContext) -> [Action] {
        let allocation: Allocation
        switch steps[id] {
        case .storing(let stored, _, _), .salvaging(let stored, _): allocation = stored
        case .copying, nil: return []
        }
        var outputs = AttemptOutputs()
        outputs.isLogUnstored = allocation.spec.kind.isFolded
        if allocation.storesFiles {
            outputs.failure = AttemptReason.storeTimedOut(after: timing.storeWait)
        }
        let text = "storing its outputs has timed out; check the disk"
        return [.warning(about: id.task, text)] + stored(id, outputs, context)
    }

    /// Ends an attempt's wait for one tree to be copied to a peer, whether or not the copy
    /// succeeded.
    mutating func copied(_ tree: BlobDigest, of id: ContainerID, at now: Instant) -> [Action] {
        guard case .copying(var trees, let settlement, let since) = steps[id] else { return [] }
        trees.remove(tree)
        steps[id] = .copying(trees, settlement: settlement, since: since)
        return trees.isEmpty ? endCopyWait(id, at: now) : []
    }

    /// Stops waiting for an attempt's outputs to reach peers, and closes the task or releases its
    /// claim.
    mutating func endCopyWait(_ id: ContainerID, at now: Instant) -> [Action] {
        guard case .copying(_, let settlement, let since) = steps[id] else { return [] }
        guard case .lock(.release(let task, let token, let end, let backoff)) = settlement else {
            return settle(id, settlement)
        }
        // Peers count the backoff from the row. If the lock's ended later, each would ask in vain.
        let rest = max(backoff - (now - since), .zero)
        return settle(id, .lock(.release(task, token, after: end, notBefore: rest)))
    }

    /// Handles the loss of an attempt's claim; `nil` unless its outputs are being stored or copied.
    mutating func forfeit(_ id: ContainerID, _ table: TaskTable) -> [Action]? {
        guard steps[id] != nil else { return nil }
        unclaimed.insert(id)
        return markExit(of: id, table)
    }

    /// Records that the attempt's claim carried over to a new lock session.
    mutating func claimKept(_ id: ContainerID) { unclaimed.remove(id) }

    // MARK: Steps

    private func storeOutputs(of allocation: Allocation, _ context: ExecutionContext) -> [Action] {
        let wait = allocation.storesFiles ? timing.storeWait : timing.logStoreWait
        return [
            .timer(.supervisor(.storeOverdue(allocation.id)), due: context.now + wait),
            .store(.storeOutputs(allocation.id, allocation.filesToKeep)),
        ]
    }

    /// Records the program's exit in the task table, so that no other node reruns the task.
    private func markExit(of id: ContainerID, _ table: TaskTable) -> [Action] {
        guard case .storing(_, let exit, _) = steps[id], let row = table.attempt(id)?.marking(exit)
        else { return [] }
        return [.table(.writeAttempt(id.task, row))]
    }

    private mutating func report(
        _ allocation: Allocation, _ exit: ExitStatus, reason: String, _ outputs: AttemptOutputs,
        _ context: ExecutionContext
    ) -> [Action] {
        let id = allocation.id
        let ending = AttemptReport(allocation, context, outputs: outputs)
            .exited(exit, reason: reason)
        let removal: Action =
            switch allocation.endCause {
            case .timedOut where exit.code != 0, nil: .supervisor(.removeOnceStored(id))
            case .outOfMemory, .displaced, .filledDisk, .tooManyProcesses, .requeued:
                .supervisor(.removeOnceStored(id))
            // Keep the container until the row is on disk, so a restart finds the outputs.
            case _ where !outputs.trees.isEmpty: .supervisor(.removeOnceStored(id))
            // Remove the killed container now: if the cause was not recorded, a restarted daemon
            // would mistake the kill for a normal exit, or even a success.
            case .forfeited, .handedBack, .drained, .withdrawn, .canceled, .timedOut, .preempted,
                .ranksEnded, .orphaned, .abandoned:
                .container(id, .remove)
            }
        var row = ending.row
        if allocation.endCause == .filledDisk {
            let loss = outputs.failure.map { "; its files were not stored: \($0)" } ?? ""
            row.append(
                .warning(about: id.task, "stopped, since it was filling this node's disk\(loss)"))
        }
        var outputs = outputs
        if mutation.isOn(.releasesBeforeCheckpointCopy) { outputs.checkpoint = nil }
        guard !outputs.trees.isEmpty, allocation.endCause != .forfeited else {
            return row + settle(id, ending.settlement) + [removal]
        }
        return row
            + copy(outputs.trees, of: allocation, then: ending.settlement, at: context.now) + [
                removal
            ]
    }

    private mutating func copy(
        _ trees: [FileTree], of allocation: Allocation, then settlement: Action, at now: Instant
    ) -> [Action] {
        let id = allocation.id
        steps[id] = .copying(Set(trees.map(\.digest)), settlement: settlement, since: now)
        let first = allocation.partCollector
        let copies: [Action] = trees.map {
            .trees(.copy($0.digest, for: .outputs(id), copies: 2, preferring: first))
        }
        if case .lock(.release) = settlement { return copies }
        guard !allocation.runsAgain(after: .loss) else { return copies }
        let due = now + AttemptEndings.lastAttemptWait
        return [.timer(.supervisor(.copyOverdue(id)), due: due)] + copies
    }

    private mutating func settle(_ id: ContainerID, _ settlement: Action) -> [Action] {
        steps[id] = nil
        // If the claim is lost, the next holder closes the task from this attempt's row.
        return [unclaimed.remove(id) == nil ? settlement : .supervisor(.forfeit(id))]
    }
}

extension Allocation {
    /// Whether the attempt's files are stored even if the lease ends or the guard or conmon dies.
    var keepsFilesIfLost: Bool { phase == .running && filesToKeep != nil && !survivesLoss }

    /// Whether storing the attempt's outputs may include files.
    fileprivate var storesFiles: Bool {
        filesToKeep != nil || spec.returnsNewFiles && endCause == nil
    }

    /// The files to store; `nil` if the task is handed to another node, since storing would delay
    /// its restart.
    ///
    /// A task with checkpoints always stores its files, since a resumed attempt does not rewrite
    /// them. A requeued job stores all of them, since its next attempt starts with them.
    fileprivate var filesToKeep: TaskFiles? {
        var files = isHandedBack && spec.checkpoint == nil ? nil : spec.files
        if endCause?.isRequeue == true { files?.downloads = [] }
        return files
    }
}

extension AttemptRow {
    /// A copy of this row with `exit` set, which marks the attempt as storing its outputs; `nil` if
    /// the row is already marked or is terminal.
    fileprivate func marking(_ exit: ExitStatus) -> AttemptRow? {
        guard !phase.isTerminal, !isStoringOutputs else { return nil }
        var row = self
        row.phase = .running
        row.exit = exit
        return row
    }
}

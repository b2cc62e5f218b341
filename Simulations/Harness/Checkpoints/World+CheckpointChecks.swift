import Cluster
import Model

/// Invariants of checkpoints.
extension World {
    // MARK: Starts

    func noteCheckpointGrant(_ claim: ContainerID, to machine: Machine) {
        guard checkpoints.isOn, job(owning: claim.task)?.spec.checkpoint != nil else { return }
        checkpointLedger.grants[claim] = now
        checkpointLedger.waitingSince[claim.task] = checkpointLedger.waitingSince[claim.task] ?? now
        if isSafetyPhase, faults.has(.oneway) {
            checkpoints.granted(to: machine.index, among: machines.count, at: now)
        }
        // In a run without faults, a task is granted again only after its holder released it. The
        // holder must have copied the newest checkpoint to a second disk before that.
        guard faults.kinds.isEmpty, machines.count > 1,
            let newest = checkpointLedger.newest(of: claim.task, before: .max)?.checkpoint,
            disks.count(where: { $0.blobs.has(newest.tree.digest) }) < 2
        else { return }
        checker.fail("task \(claim.task) was released before its checkpoint had a copy", at: now)
    }

    /// Checks that a container's checkpoint is on its node, is whole, and belongs to `task`.
    func checkWhole(_ tree: BlobDigest, of task: TaskID, for id: ContainerID, on machine: Machine) {
        guard case .checkpoint(let source, _, let isWhole)? = files.library.source(of: tree),
            source.task == task, machine.blobs.has(tree)
        else {
            return checker.fail("\(machine.name) created \(id) without its checkpoint", at: now)
        }
        guard !isWhole else { return }
        checker.fail("\(machine.name) created \(id) from a half-written checkpoint", at: now)
    }

    /// Checks that an attempt's row records the checkpoint that the attempt resumed from, with a
    /// warning if that checkpoint is stale.
    func checkResumption(of id: ContainerID, on machine: Machine) {
        guard let attempt = checkpointLedger.attempts[id], let status = machine.node?.task(id.task)
        else { return }
        let restored = attempt.folder.restored
        let row = status.attempts.last { $0.token == id.token }
        // Skip an attempt that another node has marked as ended; it stops when its node's lease
        // expires.
        guard row?.phase.isTerminal != true else { return }
        guard let start = row?.start, start.time == restored?.time else {
            return checker.fail("\(machine.name) does not say where \(id) begins", at: now)
        }
        let waited = now - (checkpointLedger.waitingSince.removeValue(forKey: id.task) ?? .min / 2)
        if restored != nil { count(.checkpointResumed) }
        switch start.caveat {
        case .unconfirmed: count(.checkpointUnconfirmed)
        case .newestLost:
            count(.checkpointLost)
            guard Duration.nanoseconds(waited) * VirtualClock.rateMax < blobTiming.inputsWait else {
                return
            }
            checker.fail("\(machine.name) gave up on the checkpoint of \(id) too early", at: now)
        case nil:
            // Skip runs with a duplicate node, which may answer for the original with outdated
            // state.
            guard !wasCopyAround, let granted = checkpointLedger.grants[id],
                let newest = checkpointLedger.newest(of: id.task, before: granted),
                restored.map({ $0 < newest.checkpoint }) ?? true,
                !isBeyondKnowing(newest, status, on: machine)
            else { return }
            checker.fail(
                "\(id) starts on \(machine.name) from an older checkpoint than that of "
                    + "\(newest.checkpoint.token), and does not say so", at: now)
        }
    }

    /// Whether a node is excused for not knowing a checkpoint, because the checkpoint may be from a
    /// preempted attempt.
    ///
    /// The lock does not count preempted attempts, so a node cannot tell that its table lacks their
    /// rows.
    private func isBeyondKnowing(
        _ entry: CheckpointLedger.Entry, _ status: TaskStatus, on machine: Machine
    ) -> Bool {
        status.spec.isPreemptible && !faults.kinds.isEmpty
            && !status.attempts.contains { $0.token == entry.checkpoint.token }
    }

    /// Checks that a container imports the checkpoint of a parent that did not complete.
    func checkImportedCheckpoints(of spec: TaskSpec, _ id: ContainerID, on machine: Machine) {
        for imported in spec.files?.imports ?? [] {
            if let tree = imported.checkpoint?.tree {
                count(.checkpointImported)
                checkWhole(tree, of: imported.parent, for: id, on: machine)
            } else if faults.kinds.isEmpty, let parent = machine.node?.task(imported.parent),
                parent.state == .failed, parent.checkpoint != nil
            {
                checker.fail(
                    "\(machine.name) created \(id) without its parent's checkpoint", at: now)
            }
        }
    }

    /// The checkpoints that a job would import from parents that did not complete, according to the
    /// node on `machine`.
    func parentCheckpoints(of job: Job, on machine: Machine) -> [BlobDigest] {
        guard checkpoints.isOn else { return [] }
        return job.spec.dependencies.filter { $0.upload != nil }
            .compactMap { machine.node?.task($0.parent) }.filter { $0.state != .complete }
            .compactMap { $0.checkpoint?.tree.digest }
    }

    // MARK: Records

    /// Checks the checkpoints that a node's table records for the attempts that ran on that node.
    func checkCheckpoints(of status: TaskStatus, on machine: Machine) {
        guard status.spec.checkpoint != nil else { return }
        if let newest = status.checkpoint { checkRecord(newest, of: status.id, on: machine) }
        for row in status.attempts where row.ended != nil {
            let id = ContainerID(task: status.id, token: row.token)
            guard let attempt = checkpointLedger.attempts[id], attempt.machine == machine.index,
                !attempt.isReported
            else { continue }
            checkpointLedger.attempts[id]?.isReported = true
            if row.started != nil, row.start == nil, attempt.instance == machine.instance {
                checker.fail("\(machine.name) no longer says where \(id) began", at: now)
            }
            checkFinal(of: id, attempt, status.checkpoint, on: machine)
            checkSetAside(of: id, attempt, status, on: machine)
        }
    }

    /// Checks that a checkpoint that was set aside as possibly half-written stays in the task's
    /// record, until newer set-aside checkpoints displace it.
    private func checkSetAside(
        of id: ContainerID, _ attempt: CheckpointLedger.Attempt, _ status: TaskStatus,
        on machine: Machine
    ) {
        guard let (tree, instance) = attempt.setAside, instance == machine.instance,
            status.setAside.count < SetAsideCheckpoint.countMax, !attempt.isForfeited,
            !isOverdue(attempt), !status.setAside.contains(where: { $0.checkpoint.tree == tree })
        else { return }
        checker.fail("\(machine.name) has discarded the doubtful folder of \(id)", at: now)
    }

    /// Whether the core may have given up waiting for the final checkpoint.
    private func isOverdue(_ attempt: CheckpointLedger.Attempt) -> Bool {
        let waited = Duration.nanoseconds(now - (attempt.finalAsked ?? now))
        return waited * VirtualClock.rateMax >= blobTiming.storeWait
    }

    /// Checks that a recorded checkpoint is whole.
    ///
    /// A periodic checkpoint must also be on two disks if its node has peers.
    private func checkRecord(_ checkpoint: Checkpoint, of task: TaskID, on machine: Machine) {
        if case .checkpoint(_, _, isWhole: false)? = files.library.source(
            of: checkpoint.tree.digest)
        {
            checker.fail("task \(task) has a half-written checkpoint on \(machine.name)", at: now)
        }
        let id = ContainerID(task: task, token: checkpoint.token)
        guard checkpointLedger.attempts[id]?.machine == machine.index,
            checkpointLedger.record(
                .init(checkpoint: checkpoint, writer: machine.index, time: now), of: task),
            machine.runtime[id]?.phase == .running
        else { return }
        count(.checkpointRecorded)
        let tree = checkpoint.tree.digest
        let stored = checkpointLedger.stored[tree] ?? now
        guard disks.count(where: { $0.blobs.has(tree) }) < 2,
            stored > max(lastLoss, lastWipe ?? .min), !treeChecker.wasRemoved(tree, since: stored),
            machine.node?.aliveCount != 1 || machine.node?.hasLease != true
        else { return }
        checker.fail("\(machine.name) recorded a checkpoint of \(id) that has no copy", at: now)
    }

    /// Checks that a node reports an attempt's planned stop only after the final checkpoint is in
    /// the node's task table.
    private func checkFinal(
        of id: ContainerID, _ attempt: CheckpointLedger.Attempt, _ newest: Checkpoint?,
        on machine: Machine
    ) {
        guard !attempt.isForfeited, !attempt.wasFinalRefused, !isOverdue(attempt),
            newest?.token ?? .zero <= id.token
        else { return }
        let folder = attempt.folder
        var left = attempt.finalRound
        if ranks.containers[id] != nil {
            checkFinalRound(of: id, attempt, on: machine)
        } else if let exit = folder.end?.exit,
            exit.code < 128 || folder.wasQuiet && exit.code != 137, case .saved? = folder.left
        {
            left = folder.left.flatMap { tree(of: $0, id) }
        }
        guard let left else { return }
        guard newest?.tree != left else { return count(.finalCheckpointKept) }
        checker.fail("\(machine.name) reported the end of \(id) without its last save", at: now)
    }

    // MARK: Trees

    /// A node's reason to keep a checkpoint's tree, judged by its own task table; `nil` if none.
    func need(ofCheckpoint tree: BlobDigest, of task: TaskID, on machine: Machine) -> TreeNeed? {
        let chunk = arrayChecker.chunk(of: task)
        guard let status = machine.node?.ask({ chunk.flatMap($0.chunk) ?? $0.task(task) })
        else { return nil }
        guard status.checkpoint?.tree.digest == tree else {
            let others = status.setAside.map(\.checkpoint) + [status.previousCheckpoint]
            return others.contains { $0?.tree.digest == tree } ? .outputs : nil
        }
        return status.state.isTerminal ? .outputs : .checkpoint
    }

    /// The digests of a job's checkpoints, including those that may be half-written; empty once the
    /// job is collected.
    func keptCheckpoints(of job: Job) -> [BlobDigest] {
        guard job.spec.checkpoint != nil, !checker.isCollected(job.id) else { return [] }
        guard let status = machines.first?.node?.task(job.id) else { return [] }
        let all =
            [status.checkpoint, status.previousCheckpoint] + status.setAside.map(\.checkpoint)
        return all.compactMap { $0?.tree.digest }
    }
}

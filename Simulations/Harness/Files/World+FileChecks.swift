import Cluster
import Gossip
import Model

/// Invariants of files, checked at every step.
extension World {
    /// The time allowed for a node to find a task's inputs once the faults are repaired.
    private static let discoveryTime: Int64 = 15_000_000_000

    var blobTiming: BlobTiming { BlobTiming(profile: scenario.profile) }

    /// All machines with a disk, including a duplicate node.
    var disks: [Machine] { machines + [duplicateNode].compactMap { $0 } }

    // MARK: Submissions

    /// Checks that at least the acknowledged number of disks hold the tree now.
    func checkCopies(of tree: BlobDigest, _ copies: Int, by machine: Machine, asked: Int64) {
        guard asked > lastLoss, !treeChecker.wasRemoved(tree, since: asked) else { return }
        count(.inputsAcknowledged)
        let holderCount = disks.count { $0.blobs.has(tree) }
        guard holderCount < copies else { return }
        checker.fail(
            "\(machine.name) acknowledged \(copies) copies of the inputs \(tree.short), but only "
                + "\(holderCount) disks hold them", at: now)
    }

    // MARK: Attempts

    /// Checks that a container's inputs, array entries and imports are on its node.
    func checkInputs(of spec: TaskSpec, _ id: ContainerID, on machine: Machine) {
        guard !isStudy, let job = job(owning: id.task) else { return }
        treeChecker.noteCreation(of: id)
        checkSoftware(of: spec, id, on: machine)
        checkArchitecture(of: job, id, on: machine)
        checkData(of: spec, id, job, on: machine)
        guard !inputs(of: job).allSatisfy(machine.blobs.has) else { return }
        checker.fail("\(machine.name) created \(id) without its inputs", at: now)
    }

    /// The trees that a job's containers need.
    private func inputs(of job: Job) -> [BlobDigest] {
        job.uploads.map(\.digest) + imports(of: job).flatMap(\.trees)
    }

    /// Checks that outputs are stored after the program ends, and before its folder is removed.
    ///
    /// If only the log is stored, the container must exist but its writable layer may be gone.
    func checkStoring(of id: ContainerID, hasFiles: Bool, on machine: Machine) {
        guard !isStudy else { return }
        outputChecker.asked(id, at: now)
        if !hasFiles, ranks.owners[id.task] == nil, let spec = job(owning: id.task)?.spec,
            spec.files != nil, spec.checkpoint != nil
        {
            checker.fail("\(machine.name) drops the files of \(id), which has checkpoints", at: now)
        }
        guard let container = machine.runtime[id],
            container.hasLayer || !hasFiles || outputChecker.wasStored(id)
        else {
            return checker.fail(
                "\(machine.name) asked for the outputs of \(id) after its folder was removed",
                at: now)
        }
        if case .ended = container.phase { return }
        checker.fail("\(machine.name) asked for the outputs of \(id) before it ended", at: now)
    }

    func noteClaim(_ claim: ContainerID, by machine: Machine) {
        if chunk(claim.task, on: machine) != nil {
            arrayChecker.claimed(claim.task, at: now)
        } else if job(of: claim.task)?.leavesTrees != true {
            return
        }
        outputChecker.granted(claim, latest: machine.node?.task(claim.task)?.token)
    }

    /// Checks what a node shows of a chunk, or of a task that has files or writes a log.
    func checkFiles(of status: TaskStatus, _ job: Job, by machine: Machine) {
        if job.hasFiles || !job.uploads.isEmpty {
            for attempt in status.attempts where attempt.phase == .failed {
                let id = ContainerID(task: status.id, token: attempt.token)
                guard treeChecker.isNewFailureWithoutInputs(id, of: job.id) else { continue }
                if hasParentWithoutOutputs(job) || hasMemberWithoutOutputs(job) { continue }
                let trees =
                    inputs(of: job) + parentCheckpoints(of: job, on: machine)
                    + status.spec.dataTrees.map(\.digest) + carriedTrees(of: status.id, on: machine)
                checkLoss(of: trees + sequenceTrees(of: job), for: status.id, on: machine)
            }
        }
        guard status.state.isTerminal else { return }
        let isFirst = !status.isUnconfirmed && outputChecker.outputs(of: status.id) == nil
        if let problem = outputChecker.saw(status, at: now) {
            checker.fail(
                "task \(status.id) is \(status.state.rawValue) on \(machine.name), but \(problem)",
                at: now)
        }
        guard isFirst, !status.outputs.committed.trees.isEmpty else { return }
        count(.outputsConfirmed)
        if outputChecker.isClosedBySuccessor(status.id) { count(.outputsClosedBySuccessor) }
    }

    /// Checks that a task fails for lost inputs only after the full wait, and if no peer could send
    /// them.
    private func checkLoss(of inputs: [BlobDigest], for task: TaskID, on machine: Machine) {
        count(.inputsLost)
        let claimed = job(of: task)?.claimed ?? arrayChecker.firstClaim(of: task)
        let waited = Duration.nanoseconds(now - (claimed ?? now))
        if waited * VirtualClock.rateMax < blobTiming.inputsWait {
            return checker.fail(
                "\(machine.name) gave up on the inputs of task \(task) after \(waited)", at: now)
        }
        let latest = now - Int64(Double(World.discoveryTime) * scenario.absenceScale)
        guard !isSafetyPhase, lastRepair < latest else { return }
        let holders = inputs.compactMap { tree in
            machines.first { other in
                other.blobs.storedSince(tree).map { max($0, other.frozenUntil) < latest } == true
                    && other.node != nil && other.startedAt < latest && areConnected(machine, other)
            }
        }
        guard holders.count == inputs.count, let holder = holders.first,
            !absentees.contains(machine.index)
        else { return }
        checker.fail(
            "\(machine.name) failed task \(task) for lost inputs, but \(holder.name) has them",
            at: now)
    }

    // MARK: Collection

    /// Checks that a node drops a tree that is still needed only when its disk is nearly full, and
    /// in the prescribed order.
    func checkDrop(of trees: [BlobDigest], by machine: Machine) {
        checkRemovals(among: trees, by: machine)
        for tree in trees {
            checkDrop(ofSnapshot: tree, by: machine)
            let need = need(of: tree, on: machine)
            if need == .dataSet { checkDrop(ofData: tree, by: machine) }
            count(need == nil ? .treeDropped : .treeEvicted)
            guard let need else { continue }
            if [.openInputs, .imports, .checkpoint].contains(need)
                || !treeChecker.wasNearlyFull(machine.index)
            {
                checker.fail(
                    "\(machine.name) dropped the tree \(tree.short), which holds \(need.rawValue)",
                    at: now)
            }
            if need == .outputs, let spared = spareInputs(on: machine, except: trees) {
                checker.fail(
                    "\(machine.name) evicted the outputs \(tree.short) before the inputs "
                        + "\(spared.short) of an ended task", at: now)
            }
        }
    }

    /// Finds inputs of ended tasks that the node still stores, and should have dropped before it
    /// dropped any outputs.
    ///
    /// The result is always `nil` in runs with faults, where the node may have promised a peer to
    /// keep any tree.
    private func spareInputs(on machine: Machine, except dropped: [BlobDigest]) -> BlobDigest? {
        guard faults.kinds.isEmpty else { return nil }
        let latest = now - 2 * blobTiming.evictionGrace.nanoseconds
        return machine.blobs.inventory.map(\.digest).first { tree in
            !dropped.contains(tree) && need(of: tree, on: machine) == .endedInputs
                && !jobs(naming: tree).isEmpty
                && jobs(naming: tree).allSatisfy { $0.ended ?? .max < latest }
        }
    }

    /// Records that a machine dropped a tree, and checks that this was not the last copy of a tree
    /// that a task needs.
    func dropped(_ tree: BlobDigest, by machine: Machine) {
        treeChecker.removed(tree, at: now)
        guard !disks.contains(where: { $0.blobs.has(tree) }), machine !== duplicateNode,
            !treeChecker.wasAway(machine.index), !treeChecker.wasNearlyFull(machine.index),
            let job = jobs(naming: tree).first(where: { neededTrees(of: $0).contains(tree) }),
            !isExcused(job)
        else { return }
        checker.fail(
            "\(machine.name) dropped the last copy of the tree \(tree.short), which task "
                + "\(job.id) needs", at: now)
    }

    /// Why a task table refers to a tree.
    enum TreeNeed: String {
        case openInputs = "the inputs of a task that has not ended"
        case checkpoint = "the newest checkpoint of a task that has not ended"
        case dataSet = "a kept version of a data set"
        case imports = "outputs that a dependent is going to take"
        case outputs = "the outputs of a task that it keeps"
        case endedInputs = "the inputs of a task that it keeps"
    }

    /// A node's strongest reason to keep a tree, judged by the node's own task table.
    func need(of tree: BlobDigest, on machine: Machine) -> TreeNeed? {
        switch files.library.source(of: tree) {
        case .inputs, .software:
            let known = jobs(naming: tree).compactMap { machine.node?.task($0.id) }
            guard !known.isEmpty else { return nil }
            return known.contains { !$0.state.isTerminal } ? .openInputs : .endedInputs
        case .data: return need(ofData: tree, on: machine)
        case .outputs(let id), .marks(let id), .log(let id):
            return need(of: tree, leftBy: id.task, on: machine)
        case .checkpoint(let id, _, _): return need(ofCheckpoint: tree, of: id.task, on: machine)
        case .snapshot, .part, nil: return nil
        }
    }

    private func need(of tree: BlobDigest, leftBy task: TaskID, on machine: Machine) -> TreeNeed? {
        let chunk = arrayChecker.chunk(of: task)
        guard let status = machine.node?.ask({ chunk.flatMap($0.chunk) ?? $0.task(task) }),
            status.outputs.trees.contains(where: { $0.digest == tree })
        else { return nil }
        let owner = chunk?.array ?? task
        let parents = [owner] + retries(of: owner, on: machine).map(\.id)
        let isTaken = parents.flatMap { openDependents(of: $0, on: machine) }.contains {
            dependent in
            unmetParent(of: dependent) == nil
                && imports(of: dependent).contains { $0.trees.contains(tree) }
        }
        return isTaken && status.state == .complete && !status.isUnconfirmed ? .imports : .outputs
    }

    /// The trees that the cluster must keep for a task.
    func neededTrees(of job: Job) -> [BlobDigest] {
        guard job.isAcknowledged, !checker.isCollected(job.id) else { return [] }
        var trees = outputChecker.outputs(of: job.id)?.trees ?? job.uploads
        if let ledger = arrayChecker.ledgers[job.id] {
            let parts = arrayChecker.parts(of: job.id)
            trees += ledger.closes.keys.sorted().flatMap {
                outputChecker.outputs(of: parts.id(ofChunk: $0))?.trees ?? []
            }
        }
        return trees.map(\.digest)
    }

    private func jobs(naming tree: BlobDigest) -> [Job] {
        switch files.library.source(of: tree) {
        case .inputs, .software: clients.jobs.filter { $0.uploads.contains { $0.digest == tree } }
        case .outputs(let id), .marks(let id), .log(let id), .checkpoint(let id, _, _):
            [job(owning: id.task)].compactMap { $0 }
        case .data, .snapshot, .part, nil: []
        }
    }

    func job(of task: TaskID) -> Job? { clients.number(of: task).map { clients.jobs[$0] } }
}

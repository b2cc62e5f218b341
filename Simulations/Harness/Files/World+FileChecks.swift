import Cluster
import Gossip
import Model

/// The promises about files that hold at every step.
extension World {
    /// How long a node has to find a holder of its task's inputs once nothing hinders it.
    private static let discoveryTime: Int64 = 15_000_000_000

    var blobTiming: BlobTiming { BlobTiming(profile: scenario.profile) }

    /// All machines with a disk, the clone's included.
    var disks: [Machine] { machines + [impostor].compactMap { $0 } }

    // MARK: Submissions

    /// Notes a task with files that arrives at a node which knows an older member.
    func noteSubmission(
        _ request: RequestID, of spec: TaskSpec, as task: TaskID?, at machine: Machine
    ) {
        guard files.isRollingUpgrade, spec.files != nil, let node = machine.node,
            task.flatMap(node.task) == nil
        else { return }
        let older = node.nodes(at: machine.clock.local(at: now)).first { member in
            member.version == World.olderVersion && member.state != .left
                && member.state != .evicted && !lostNodes.contains(member.id)
        }
        if let older { treeChecker.mustRefuse(request, because: older.name) }
    }

    /// No task with files is accepted while its node knows an older member.
    func checkFeatureGate(_ request: RequestID, _ reply: NodeReply, by machine: Machine) {
        guard let older = treeChecker.takeOlderMember(for: request) else { return }
        guard case .submitted(let task, _) = reply else { return count(.refusedForOlderMember) }
        checker.fail(
            "\(machine.name) accepted task \(task) with files although it knew that \(older) is "
                + "older", at: now)
    }

    /// A count of copies must be true: that many disks hold the tree at this moment.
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

    /// A container is created only where its inputs are.
    func checkInputs(of spec: TaskSpec, _ id: ContainerID, on machine: Machine) {
        guard let inputs = spec.files?.inputs else { return }
        treeChecker.noteCreation(of: id)
        guard !machine.blobs.has(inputs.digest) else { return }
        checker.fail("\(machine.name) created \(id) without its inputs", at: now)
    }

    /// Outputs are stored after the program has ended, and before its folder is removed.
    func checkStoring(of id: ContainerID, on machine: Machine) {
        guard !isStudy else { return }
        outputChecker.asked(id, at: now)
        guard let container = machine.runtime[id], container.hasLayer || outputChecker.wasStored(id)
        else {
            return checker.fail(
                "\(machine.name) asked for the outputs of \(id) after its folder was removed",
                at: now)
        }
        if case .ended = container.phase { return }
        checker.fail("\(machine.name) asked for the outputs of \(id) before it ended", at: now)
    }

    func noteClaim(_ claim: ContainerID, by machine: Machine) {
        guard job(of: claim.task)?.leavesTrees == true else { return }
        outputChecker.granted(claim, latest: machine.node?.task(claim.task)?.token)
    }

    /// Checks what a node shows of a task that has files or writes a log.
    func checkFiles(of status: TaskStatus, by machine: Machine) {
        if let inputs = status.spec.files?.inputs {
            for attempt in status.attempts where attempt.phase == .failed {
                let id = ContainerID(task: status.id, token: attempt.token)
                guard treeChecker.isNewFailureWithoutInputs(id) else { continue }
                checkLoss(of: inputs.digest, for: status.id, on: machine)
            }
        }
        guard status.state.isTerminal else { return }
        let isFirst = !status.isUnconfirmed && outputChecker.outputs(of: status.id) == nil
        if let problem = outputChecker.saw(status, storesLogs: !files.isRollingUpgrade, at: now) {
            checker.fail(
                "task \(status.id) is \(status.state.rawValue) on \(machine.name), but \(problem)",
                at: now)
        }
        guard isFirst, !status.outputs.trees.isEmpty else { return }
        count(.outputsConfirmed)
        if outputChecker.isClosedBySuccessor(status.id) { count(.outputsClosedBySuccessor) }
    }

    /// A task fails for lost inputs only after the whole wait, and only if no node could send them.
    private func checkLoss(of inputs: BlobDigest, for task: TaskID, on machine: Machine) {
        count(.inputsLost)
        let waited = Duration.nanoseconds(now - (job(of: task)?.claimed ?? now))
        if waited * VirtualClock.rateMax < blobTiming.inputsWait {
            return checker.fail(
                "\(machine.name) gave up on the inputs of task \(task) after \(waited)", at: now)
        }
        let latest = now - Int64(Double(World.discoveryTime) * scenario.absenceScale)
        guard !isSafetyPhase, lastRepair < latest else { return }
        let holder = machines.first { other in
            other.blobs.storedSince(inputs).map { max($0, other.frozenUntil) < latest } == true
                && other.node != nil && other.startedAt < latest && areConnected(machine, other)
        }
        guard let holder, !absentees.contains(machine.index) else { return }
        checker.fail(
            "\(machine.name) failed task \(task) for lost inputs, but \(holder.name) has them",
            at: now)
    }

    // MARK: Collection

    /// A node drops no tree that its own table names, except in the order of its budget.
    func checkDrop(of trees: [BlobDigest], by machine: Machine) {
        for tree in trees {
            let need = need(of: tree, on: machine)
            count(need == nil ? .treeDropped : .treeEvicted)
            guard let need else { continue }
            if need == .openInputs || !treeChecker.wasNearlyFull(machine.index) {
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

    /// Inputs that a node must evict before any outputs.
    ///
    /// A node spares a tree that it has just promised to a peer, and faults cause such promises at any
    /// time. So the order is checked only in runs without faults.
    private func spareInputs(on machine: Machine, except dropped: [BlobDigest]) -> BlobDigest? {
        guard faults.kinds.isEmpty else { return nil }
        let latest = now - 2 * blobTiming.evictionGrace.nanoseconds
        return machine.blobs.inventory.map(\.digest).first { tree in
            !dropped.contains(tree) && need(of: tree, on: machine) == .endedInputs
                && jobs(naming: tree).allSatisfy { $0.ended ?? .max < latest }
        }
    }

    /// A tree has left a disk; the last copy of a needed one must not.
    func dropped(_ tree: BlobDigest, by machine: Machine) {
        treeChecker.removed(tree, at: now)
        guard !disks.contains(where: { $0.blobs.has(tree) }), machine !== impostor,
            !treeChecker.wasAway(machine.index), !treeChecker.wasNearlyFull(machine.index),
            let job = jobs(naming: tree).first(where: { neededTrees(of: $0).contains(tree) }),
            !isExcused(job)
        else { return }
        checker.fail(
            "\(machine.name) dropped the last copy of the tree \(tree.short), which task "
                + "\(job.id) needs", at: now)
    }

    /// Why a table names a tree.
    enum TreeNeed: String {
        case openInputs = "the inputs of a task that has not ended"
        case outputs = "the outputs of a task that it keeps"
        case endedInputs = "the inputs of a task that it keeps"
    }

    /// The strongest reason for a node to keep a tree, by its own table.
    func need(of tree: BlobDigest, on machine: Machine) -> TreeNeed? {
        let known = jobs(naming: tree).compactMap { machine.node?.task($0.id) }
        guard !known.isEmpty else { return nil }
        guard case .inputs? = files.library.source(of: tree) else {
            return known.contains { $0.outputs.trees.contains { $0.digest == tree } }
                ? .outputs : nil
        }
        return known.contains { !$0.state.isTerminal } ? .openInputs : .endedInputs
    }

    /// The trees that the cluster must keep for a task.
    func neededTrees(of job: Job) -> [BlobDigest] {
        guard job.isAcknowledged, !checker.isCollected(job.id) else { return [] }
        let trees =
            outputChecker.outputs(of: job.id)?.trees ?? [job.spec.files?.inputs].compactMap { $0 }
        return trees.map(\.digest)
    }

    private func jobs(naming tree: BlobDigest) -> [Job] {
        switch files.library.source(of: tree) {
        case .inputs: clients.jobs.filter { $0.spec.files?.inputs?.digest == tree }
        case .outputs(let id), .log(let id): [job(of: id.task)].compactMap { $0 }
        case .snapshot, nil: []
        }
    }

    func job(of task: TaskID) -> Job? { clients.number(of: task).map { clients.jobs[$0] } }
}

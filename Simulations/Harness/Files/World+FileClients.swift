import Cluster
import Gossip
import Model

/// What a client asks about the files of a task, which is named by its job's number.
enum FileRequest: Equatable {
    /// Copies of the inputs, before the task is submitted.
    case copyInputs(Int)
    /// The nodes that store a tree.
    case locate(BlobDigest)
    /// The files of a running task.
    case snapshot(Int)
    /// The whole log of an attempt.
    case readLog(ContainerID)
}

/// Clients upload inputs, take snapshots, and look for outputs and logs.
extension World {
    /// Uploads a job's inputs to the node that it is about to be submitted to.
    ///
    /// - Returns: Whether to submit at once; otherwise that follows a reply, or the next retry.
    func upload(for number: Int, to machine: Machine) -> Bool {
        let job = clients.jobs[number]
        // Without the upload the node must refuse the task, unless it has the tree already.
        guard let inputs = job.spec.files?.inputs, features(of: machine) >= .files,
            !(isSafetyPhase && files.random.happens(0.05))
        else { return true }
        guard machine.frozenUntil <= now, hasRoom(for: inputs, on: machine) else { return false }
        store(inputs, on: machine)
        guard isSafetyPhase, files.random.happens(0.5) else { return true }
        ask(machine, .copyTree(inputs.digest, ack: job.ack), for: .files(.copyInputs(number)))
        return false
    }

    /// Whether a node may refuse a task with files: it lacks the inputs, or a member is older.
    func mayRefuse(_ job: Job, by machine: Machine, asked: Int64) -> Bool {
        guard let taskFiles = job.spec.files else { return false }
        if files.isRollingUpgrade { return true }
        guard let inputs = taskFiles.inputs else { return false }
        return machine.blobs.storedSince(inputs.digest).map { $0 >= asked } ?? true
    }

    /// A client takes a snapshot of a task that has not ended, or reads what it has left.
    func lookAtFiles(of number: Int) {
        guard let machine = anyMember(), features(of: machine) >= .files else { return }
        let job = clients.jobs[number]
        if outputChecker.outputs(of: job.id) != nil { return readResults(of: job, on: machine) }
        if job.spec.files != nil {
            ask(machine, .snapshot(job.id, path: nil), for: .files(.snapshot(number)))
        }
        let pause = files.random.nanoseconds(.milliseconds(500), .seconds(12))
        if isSafetyPhase { queue.insert(.client(.lookAtFiles(number)), at: now + pause) }
    }

    /// Asks a node for the output files and the log of an ended task.
    func readResults(of job: Job, on machine: Machine) {
        let outputs = outputChecker.outputs(of: job.id)
        if let tree = outputs?.files?.digest, !machine.blobs.has(tree) {
            ask(machine, .locateTree(tree), for: .files(.locate(tree)))
        }
        guard outputs?.log != nil, let token = outputChecker.standingAttempt(of: job.id) else {
            return
        }
        ask(
            machine, .readLog(job.id, attempt: token, from: .at(.beginning), waitAtMost: .zero),
            for: .files(.readLog(ContainerID(task: job.id, token: token))))
    }

    // MARK: Answers

    func replied(to request: FileRequest, _ reply: NodeReply, by machine: Machine, asked: Int64) {
        // Once the cluster has settled, whatever has survived must be found.
        let mustSucceed = auditStart.map { asked >= $0 } ?? false
        switch (request, reply) {
        case (.copyInputs(let number), .treeCopies(let copies)):
            let job = clients.jobs[number]
            guard let inputs = job.spec.files?.inputs, !job.isAcknowledged else { return }
            checkCopies(of: inputs.digest, copies, by: machine, asked: asked)
            ask(machine, .submit(job.spec, id: job.id, ack: job.ack), for: .submit(number))
        case (.locate(let tree), .treeHolders(let holders)) where !holders.isEmpty:
            checkHolders(holders, of: tree, by: machine, asked: asked)
        case (.locate(let tree), _):
            guard mustSucceed, machines.contains(where: { $0 !== machine && $0.blobs.has(tree) })
            else { return }
            checker.fail("\(machine.name) did not find the tree \(tree.short)", at: now)
        case (.snapshot(let number), .snapshot(let tree)):
            checkSnapshot(tree, of: clients.jobs[number].id, by: machine)
        case (.readLog(let id), _): checkLog(of: id, reply, by: machine, mustBeWhole: mustSucceed)
        case (.copyInputs, _), (.snapshot, _): break
        }
    }

    private func checkHolders(
        _ holders: [BlobPeer], of tree: BlobDigest, by machine: Machine, asked: Int64
    ) {
        guard asked > lastLoss, !treeChecker.wasRemoved(tree, since: asked) else { return }
        count(.treeLocated)
        for holder in holders
        where !disks.contains(where: { $0.key.id == holder.node && $0.blobs.has(tree) }) {
            checker.fail(
                "\(machine.name) named \(holder.node) as a holder of the tree \(tree.short), "
                    + "which it lacks", at: now)
        }
    }

    private func checkSnapshot(_ tree: FileTree, of task: TaskID, by machine: Machine) {
        if case .snapshot(let id, _)? = files.library.source(of: tree.digest), id.task == task {
            return count(.snapshotTaken)
        }
        checker.fail("\(machine.name) returned other files as a snapshot of \(task)", at: now)
    }

    /// A log has only its attempt's lines, and all of them unless it says that it is a copy.
    private func checkLog(
        of id: ContainerID, _ reply: NodeReply, by machine: Machine, mustBeWhole: Bool
    ) {
        let whole = VirtualLog.entries(of: id)
        if case .log(let chunk, id.token?) = reply {
            if chunk.entries == whole { return }
            guard chunk.entries.allSatisfy(whole.contains), chunk.isCopy || chunk.entries.isEmpty
            else { return checker.fail("\(machine.name) returned a wrong log for \(id)", at: now) }
        }
        guard mustBeWhole, !checker.isCollected(id.task), !treeChecker.wasAnyNearlyFull,
            let tree = outputChecker.outputs(of: id.task)?.log?.digest,
            machines.contains(where: { $0.blobs.has(tree) })
        else { return }
        checker.fail("\(machine.name) did not return the whole log of \(id): \(reply)", at: now)
    }
}

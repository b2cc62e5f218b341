import Cluster
import Gossip
import Model

/// A simulated client's request about a task's files; an `Int` is the job's number.
enum FileRequest: Equatable {
    /// A request to replicate a task's inputs before the task is submitted.
    case copyInputs(Int)
    /// A query for the nodes that store a tree.
    case locate(BlobDigest)
    /// A request for the files of a running task.
    case snapshot(Int)
    /// A request for the whole log of an attempt.
    case readLog(ContainerID)
}

/// Clients upload inputs, take snapshots, and look for outputs and logs.
extension World {
    /// Uploads a task's inputs and array entries to the node that it will be submitted to.
    ///
    /// - Returns: `true` to submit the task now; `false` to wait for the node's reply or the next
    ///   retry.
    func upload(for number: Int, to machine: Machine) -> Bool {
        let job = clients.jobs[number]
        guard let first = job.uploads.first else { return true }
        // Sometimes skip the upload. The node must then refuse the task, unless it has the tree.
        if isSafetyPhase, files.random.happens(0.05) {
            // Make the daemon load its blob store even without an upload. A real client triggers
            // that load by asking which blobs are missing.
            sendInventory(of: machine)
            return true
        }
        for tree in job.uploads {
            guard machine.frozenUntil <= now, hasRoom(for: tree, on: machine) else { return false }
            store(tree, on: machine)
            for home in job.homes.map(place) where home.node != nil && !home.blobs.has(tree.digest)
            {
                store(tree, on: home)
            }
        }
        guard isSafetyPhase, files.random.happens(0.5) else { return true }
        ask(machine, .copyTree(first.digest, ack: job.ack), for: .files(.copyInputs(number)))
        return false
    }

    /// Whether a node may refuse a task because an upload is missing.
    func mayRefuse(_ job: Job, by machine: Machine, asked: Int64) -> Bool {
        job.uploads.contains { machine.blobs.storedSince($0.digest) ?? .max >= asked }
    }

    /// Requests a snapshot of an unfinished task, or reads an ended task's results.
    func lookAtFiles(of number: Int) {
        guard let machine = anyMember() else { return }
        let job = clients.jobs[number]
        if job.spec.array != nil || outputChecker.outputs(of: job.id) != nil {
            mayRelease(job, on: machine)
        }
        if outputChecker.outputs(of: job.id) != nil { return readResults(of: job, on: machine) }
        if job.spec.array != nil {
            readChunks(of: job.id, on: machine)
        } else if job.hasFiles {
            ask(machine, .snapshot(job.id, path: nil), for: .files(.snapshot(number)))
        }
        let pause = files.random.nanoseconds(.milliseconds(500), .seconds(12))
        if isSafetyPhase { queue.insert(.client(.lookAtFiles(number)), at: now + pause) }
    }

    /// Asks a node for the output files and the log of an ended task, or of an array's chunks.
    func readResults(of job: Job, on machine: Machine) {
        guard job.spec.array == nil else { return readChunks(of: job.id, on: machine) }
        readResults(of: job.id, on: machine) {
            .readLog(job.id, attempt: $0, from: .at(.beginning), waitAtMost: .zero)
        }
    }

    /// Requests one task's or chunk's output files and log; `logRequest` builds the log request.
    func readResults(
        of task: TaskID, on machine: Machine, logRequest: (FencingToken) -> NodeRequest
    ) {
        let outputs = outputChecker.outputs(of: task)
        if let tree = outputs?.files?.digest, !machine.blobs.has(tree) {
            ask(machine, .locateTree(tree), for: .files(.locate(tree)))
        }
        guard outputs?.log != nil, let token = outputChecker.standingAttempt(of: task) else {
            return
        }
        ask(
            machine, logRequest(token),
            for: .files(.readLog(ContainerID(task: task, token: token))))
    }

    // MARK: Answers

    func replied(to request: FileRequest, _ reply: NodeReply, by machine: Machine, asked: Int64) {
        // Once the cluster has settled, every surviving tree and log must be found.
        let mustSucceed = auditStart.map { asked >= $0 } ?? false
        switch (request, reply) {
        case (.copyInputs(let number), .treeCopies(let copies)):
            let job = clients.jobs[number]
            guard let inputs = job.uploads.first, !job.isAcknowledged else { return }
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

    /// Checks that a returned log contains only lines of attempt `id`, and is complete unless it is
    /// marked as another node's partial copy.
    private func checkLog(
        of id: ContainerID, _ reply: NodeReply, by machine: Machine, mustBeWhole: Bool
    ) {
        let whole = VirtualLog.entries(of: id)
        let array = arrayChecker.chunk(of: id.task)?.array
        if case .log(let chunk, id.token?) = reply {
            if chunk.entries == whole {
                if array != nil, machine.node?.task(id.task) == nil { count(.collectedChunkRead) }
                return
            }
            guard chunk.entries.allSatisfy(whole.contains), chunk.isCopy || chunk.entries.isEmpty
            else { return checker.fail("\(machine.name) returned a wrong log for \(id)", at: now) }
        }
        guard mustBeWhole, !checker.isCollected(array ?? id.task), !treeChecker.wasAnyNearlyFull,
            let tree = outputChecker.outputs(of: id.task)?.log?.digest,
            machines.contains(where: { $0.blobs.has(tree) }),
            // Require the log only if some node still knows the task; a task stored on a single
            // disk is lost with that disk.
            machines.contains(where: { $0.node?.ask { $0.spec(of: array ?? id.task) } != nil })
        else { return }
        checker.fail("\(machine.name) did not return the whole log of \(id): \(reply)", at: now)
    }
}

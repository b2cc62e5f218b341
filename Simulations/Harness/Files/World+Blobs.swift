import Cluster
import Model

/// A scheduled action of a daemon's blob store; ignored if the daemon has stopped.
enum BlobStep {
    /// The store lists its contents at startup.
    case open
    /// The store performs a command of the core.
    case perform(BlobCommand)
    /// The store continues a fetch.
    case transfer(BlobTransfer)
    /// The runner deletes a log whose tree is stored.
    case expireLog(ContainerID)
    /// The runner reports that a removed container's `/work` remains as a kept folder.
    case keepFolder(ContainerID)
    /// The runner checks the disk, and the programs write to it.
    case write
}

/// The simulated blob store, which takes commands and sends events as `BlobSeam` describes.
extension World {
    /// Schedules the store's first report after a daemon starts.
    func openBlobs(of machine: Machine) {
        schedule(.open, on: machine, after: storeDelay(of: machine))
    }

    /// Checks a command of the core, and carries it out after a while.
    func perform(_ command: BlobCommand, of machine: Machine) {
        if case .exempt(let bytes) = command { return machine.blobs.exemptBytes = bytes }
        var delay = storeDelay(of: machine)
        switch command {
        case .drop(let trees): checkDrop(of: trees.map(\.digest), by: machine)
        case .storeOutputs(let id, let files):
            checkStoring(of: id, hasFiles: files != nil, on: machine)
            if files != nil, !isStudy { delay += packingDelay() }
        case .snapshot, .lend: delay += packingDelay()
        case .storeCheckpoint(let id, let request):
            noteRequest(request, of: id, on: machine)
            delay += packingDelay()
        case .dropFolder(let id): checkDeletion(ofFolder: id, by: machine)
        case .answerRoom(let mayHaveMore): if !mayHaveMore { checkExhaustion(of: machine) }
        case .fetch, .fetchResult, .exempt, .clearCaches, .readLog: break
        }
        schedule(.perform(command), on: machine, after: delay)
    }

    func schedule(_ step: BlobStep, on machine: Machine, after delay: Int64) {
        queue.insert(.blobs(machine.index, instance: machine.instance, step), at: now + delay)
    }

    /// Performs a step that is due, or postpones it while the daemon is frozen.
    func advance(_ machine: Machine, _ step: BlobStep) {
        guard machine.frozenUntil <= now else {
            return schedule(step, on: machine, after: machine.frozenUntil - now)
        }
        sendInventory(of: machine)
        switch step {
        case .open: reportFolders(of: machine)
        case .keepFolder(let id): keepFolder(of: id, on: machine)
        case .write: write(on: machine)
        case .perform(let command): carryOut(command, on: machine)
        case .transfer(let transfer): advance(transfer, on: machine)
        case .expireLog(let id): if machine.runtime[id] == nil { machine.logs.remove(id) }
        }
    }

    /// Puts a tree on a machine's disk, and tells its node.
    func store(_ tree: FileTree, on machine: Machine) {
        sendInventory(of: machine)
        tell(machine, .blobs(.stored(machine.blobs.add(tree, at: now))))
        reportUsage(of: machine)
    }

    /// Whether the blob store has room for an uploaded or fetched tree; a task's outputs are stored
    /// regardless.
    func hasRoom(for tree: FileTree, on machine: Machine) -> Bool {
        if machine.blobs.has(tree.digest) { return true }
        // As in the daemon, the store may exceed its budget while the core makes room.
        return !machine.disk.isFull
            && machine.blobs.usedBytes + tree.sizeBytes <= 2 * files.budgetBytes
                + machine.blobs.exemptBytes
    }

    /// Simulates corruption of a few or all of a machine's trees.
    func damageTrees(on machine: Machine) -> Bool {
        guard machine.frozenUntil <= now else { return false }
        if machine.node != nil { sendInventory(of: machine) }
        let share = files.random.happens(0.3) ? 1 : 0.1
        let damaged = machine.blobs.inventory.filter { _ in files.random.happens(share) }
        guard !damaged.isEmpty else { return false }
        for tree in damaged where machine.blobs.drop(tree) {
            treeChecker.removed(tree.digest, at: now)
            results.damaged.insert(tree.digest)
        }
        tell(machine, .blobs(.lost(damaged.map(\.digest))))
        reportUsage(of: machine)
        return true
    }

    // MARK: Commands

    private func carryOut(_ command: BlobCommand, on machine: Machine) {
        switch command {
        case .fetch(let root, let peer): beginFetch(of: root, from: peer, on: machine)
        case .fetchResult(let tree, let peer): beginFetch(of: .tree(tree), from: peer, on: machine)
        case .exempt, .clearCaches: break
        case .answerRoom(let mayHaveMore): roomAnswered(on: machine, mayHaveMore: mayHaveMore)
        case .drop(let trees):
            for tree in trees {
                guard let arrival = machine.blobs.storedSince(tree.digest), machine.blobs.drop(tree)
                else { continue }
                dropped(tree.digest, by: machine)
                checkLastCopy(of: tree.digest, droppedBy: machine, since: arrival)
            }
            reportUsage(of: machine)
        case .storeOutputs(let id, let files):
            let outputs = storeOutputs(of: id, hasFiles: files != nil, on: machine)
            if !isStudy { outputChecker.stored(outputs, of: id, at: now) }
            if files != nil { folderStored(as: outputs, of: id, on: machine) }
            if scenario.losesPowerWhileStoring, isSafetyPhase, self.files.random.happens(0.1) {
                rebootOne(machine)
            }
            tell(machine, .blobs(.outputsStored(id, outputs)))
        case .dropFolder(let id):
            machine.blobs.folders[id] = nil
            // A daemon measures its disk every 2 s; here no writer may be left to cause a report.
            if !isSafetyPhase { reportDisk(of: machine) }
        case .snapshot(let snapshot, let id, _, _), .lend(let snapshot, let id, _, _):
            let result = takeSnapshot(snapshot, of: id, on: machine)
            if case .snapshot = command {
                machine.blobs.writers.watch.newestSnapshots[id] = try? result.get().digest
            }
            tell(machine, .blobs(.snapshotTaken(snapshot, result)))
        case .storeCheckpoint(let id, let request):
            let result = storeCheckpoint(request, of: id, on: machine)
            tell(machine, .blobs(.checkpointStored(id, request, result)))
        case .readLog(let read, _, let tree, let start):
            var chunk: LogChunk?
            if machine.blobs.has(tree), case .log(let id)? = files.library.source(of: tree) {
                chunk = VirtualLog.read(id, from: start)
                count(.storedLogRead)
            }
            tell(machine, .logRead(read, chunk))
        }
    }

    private func storeOutputs(
        of id: ContainerID, hasFiles: Bool, on machine: Machine
    ) -> AttemptOutputs {
        var outputs = AttemptOutputs()
        defer { if outputs.failure != nil { noteUnstoredRequeue(of: id, on: machine) } }
        guard !machine.disk.isFull else {
            if hasFiles { outputs.failure = "no space left on device" }
            outputs.isLogUnstored = machine.logs.contains(id)
            return outputs
        }
        if let container = machine.runtime[id], case .ended(.exited(let exit)) = container.phase {
            outputs.failedMembers = container.behaviour.failedMembers(after: exit)
        }
        if machine.logs.contains(id) {
            outputs.log = files.library.tree(of: .log(id))
            let lifetime = files.random.nanoseconds(.seconds(1), .seconds(10))
            if files.random.happens(0.7) { schedule(.expireLog(id), on: machine, after: lifetime) }
        }
        // Produce no output files in a scheduling study, which measures only the bytes of inputs.
        if hasFiles, !isStudy {
            let tree = files.library.tree(of: .outputs(id))
            // Derive success or failure from the digest, so that storing again gives the same
            // result.
            switch tree.digest.bytes[0] % 16 {
            case 0: outputs.failure = "a file is too large"
            case 1, 2: break
            default: outputs.files = tree
            }
            if machine.blobs.writers.trimmed.contains(id) {
                (outputs.files, outputs.failure) = (nil, "some were removed")
            }
            if scenario.hasLeftovers, outputs.failure == nil, tree.digest.bytes[1] % 2 == 0 {
                outputs.marks = files.library.tree(of: .marks(id), sizeBytes: 100)
            }
        }
        if scenario.hasWrongResults, files.library.tree(of: .outputs(id)).digest.bytes[2] % 3 == 0 {
            outputs.remarks = [OutputRemark(.killedWriter)]
        }
        for tree in outputs.trees { store(tree, on: machine) }
        return outputs
    }

    private func takeSnapshot(
        _ snapshot: SnapshotID, of id: ContainerID, on machine: Machine
    ) -> Result<FileTree, Refusal> {
        guard machine.runtime[id]?.hasLayer == true else {
            return .failure(Refusal(.notFound, "the container is gone"))
        }
        guard !machine.disk.isFull else {
            return .failure(Refusal(.unavailable, "no space left on device"))
        }
        let tree = files.library.tree(of: .snapshot(id, snapshot))
        snapshotBegan(tree.digest, on: machine)
        store(tree, on: machine)
        return .success(tree)
    }

    // MARK: Reports

    /// Sends the blob inventory, once per daemon instance.
    func sendInventory(of machine: Machine) {
        guard machine.inventoryInstance != machine.instance else { return }
        machine.inventoryInstance = machine.instance
        machine.blobs.exemptBytes = 0
        machine.blobs.writers.watch = DiskWriters.Watch()
        watchDisk(of: machine)
        tell(machine, .blobs(.inventory(machine.blobs.inventory)))
        reportUsage(of: machine)
    }

    private func reportUsage(of machine: Machine) {
        let usedBytes = machine.blobs.usedBytes
        if usedBytes >= files.budgetBytes / 100 * 90 { treeChecker.nearlyFilled(machine.index) }
        reportDisk(of: machine)
        tell(machine, .blobs(.usage(usedBytes: usedBytes, budgetBytes: files.budgetBytes)))
    }

    // MARK: Delays

    /// The disk latency; zero in a study, which measures only scheduling.
    private func storeDelay(of machine: Machine) -> Int64 {
        isStudy ? 0 : files.random.nanoseconds(machine.syncMin, machine.syncMax)
    }

    /// How long packing `/work` takes: sometimes long enough for a lease to lapse meanwhile.
    private func packingDelay() -> Int64 {
        let isSlow = isSafetyPhase && files.random.happens(0.15)
        return files.random.nanoseconds(.milliseconds(1), isSlow ? .seconds(6) : .milliseconds(80))
    }

    func count(_ activity: FileActivity) { counts.files[activity, default: 0] += 1 }
}

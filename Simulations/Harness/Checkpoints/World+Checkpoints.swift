import Cluster
import Model

/// The simulated runner's checkpoints: tracks each attempt's folder, and stores it on request.
extension World {
    /// Updates a container's simulated checkpoint folder for a command, and checks the checkpoint
    /// that the container starts from.
    func followFolder(_ command: ContainerCommand, on id: ContainerID, of machine: Machine) {
        guard checkpoints.isOn else { return }
        switch command {
        case .create(let spec, _):
            checkImportedCheckpoints(of: spec, id, on: machine)
            guard let settings = spec.checkpoint else { return }
            let pace = checkpoints.random.nanoseconds(.milliseconds(300), .seconds(3))
            checkpointLedger.attempts[id] = CheckpointLedger.Attempt(
                machine: machine.index, instance: machine.instance,
                folder: VirtualFolder(restored: settings.start, pace: pace))
            if let tree = settings.start?.tree.digest, spec.owningTask == nil {
                checkWhole(tree, of: id.task, for: id, on: machine)
            }
        case .start where ranks.containers[id]?.rank ?? 0 == 0: checkResumption(of: id, on: machine)
        case .noteEnd(let cause):
            guard let folder = checkpointLedger.attempts[id]?.folder else { return }
            checkpointLedger.attempts[id]?.folder.stopped = folder.stopped ?? now
            if cause == .forfeited { checkpointLedger.attempts[id]?.isForfeited = true }
        default: break
        }
    }

    func noteRequest(_ request: CheckpointRequest, of id: ContainerID, on machine: Machine) {
        guard let attempt = checkpointLedger.attempts[id], attempt.folder.started != nil else {
            return
        }
        if attempt.instance != machine.instance { count(.checkpointAfterRestart) }
        guard request.occasion != .periodic else { return }
        if attempt.finalAsked != nil { outputChecker.interrupted(id) }
        checkpointLedger.attempts[id]?.finalAsked = now
        if attempt.folder.end == nil {
            checker.fail("\(machine.name) asked for the final checkpoint of \(id) early", at: now)
        }
    }

    /// Simulates storing a container's checkpoint folder, as `request.occasion` requires.
    func storeCheckpoint(_ request: CheckpointRequest, of id: ContainerID, on machine: Machine)
        -> CheckpointResult
    {
        let isOversized =
            scenario.hasOversizedCheckpoints && ranks.containers[id] == nil
            && id.task.value.low % 3 == 0
        guard let folder = checkpointLedger.attempts[id]?.folder,
            machine.runtime[id]?.hasLayer == true, !machine.disk.isFull, !isOversized
        else {
            if request.occasion != .periodic {
                checkpointLedger.attempts[id]?.wasFinalRefused = true
            }
            if isOversized { return .notStored(CheckpointFailure(.tooLarge)) }
            return .notStored(CheckpointFailure(machine.disk.isFull ? .noSpace : .failed))
        }
        guard request.step == .whole else { return storeStep(request, of: id, folder, on: machine) }
        if request.occasion == .killed, !folder.wasQuiet {
            return setAside(folder.left.flatMap { tree(of: $0, id) }, of: id, on: machine)
        }
        let content = request.occasion == .periodic ? folder.lastWhole(at: now) : folder.left
        guard let tree = content.flatMap({ tree(of: $0, id) }) else {
            return .notStored(CheckpointFailure(.empty))
        }
        return tree.digest == request.previous ? .unchanged : keep(tree, on: machine)
    }

    /// Stores a checkpoint folder that may be half written, without counting it as a checkpoint.
    func setAside(_ tree: FileTree?, of id: ContainerID, on machine: Machine) -> CheckpointResult {
        count(.checkpointInterrupted)
        guard let tree else { return .notStored(CheckpointFailure(.interrupted)) }
        checkpointLedger.attempts[id]?.setAside = (tree, machine.instance)
        store(tree, on: machine)
        return .setAside(tree, CheckpointFailure(.interrupted))
    }

    /// Stores the tree of a consistent checkpoint, and records when it was first stored.
    func keep(_ tree: FileTree, on machine: Machine) -> CheckpointResult {
        checkpointLedger.stored[tree.digest] = checkpointLedger.stored[tree.digest] ?? now
        store(tree, on: machine)
        return .stored(tree)
    }

    /// The size of checkpoints if the blob budget is tight; `nil` for the usual size.
    ///
    /// It is small because the checkpoints of unfinished tasks cannot be evicted.
    var checkpointSizeBytes: UInt64? { files.isBudgetTight ? 10_000 : nil }

    /// The tree of a folder's content; `nil` for an empty one.
    func tree(of content: VirtualFolder.Content, _ id: ContainerID) -> FileTree? {
        let sizeBytes = checkpointSizeBytes
        return switch content {
        case .restored(let tree): tree
        case .saved(let number):
            files.library.tree(
                of: .checkpoint(id, save: number, isWhole: true), sizeBytes: sizeBytes)
        case .torn(let number):
            files.library.tree(
                of: .checkpoint(id, save: number, isWhole: false), sizeBytes: sizeBytes)
        }
    }
}

import Cluster
import Model
import NodeInspection

/// Checks that an attempt's files are deleted from a healthy disk only for a valid reason, and that
/// their task records the reason.
///
/// The files must have been stored or discarded, have expired, or have been removed to free space.
extension World {
    // MARK: The runner

    func followWork(_ command: ContainerCommand, on id: ContainerID, of machine: Machine) {
        guard !isStudy else { return }
        switch command {
        case .create(let spec, _) where spec.files != nil: machine.blobs.preparedFolders.insert(id)
        case .remove where machine.blobs.folders[id] != nil:
            schedule(.keepFolder(id), on: machine, after: World.surveyTime.nanoseconds)
        case .remove: machine.blobs.preparedFolders.remove(id)
        default: break
        }
    }

    /// Creates a starting program's work folder with its outputs; one folder in eight is empty.
    func beginWork(of id: ContainerID, on machine: Machine) {
        guard machine.blobs.preparedFolders.remove(id) != nil else { return }
        let tree = files.library.tree(of: .outputs(id))
        let isEmpty = [1, 2].contains(tree.digest.bytes[0] % 16)
        machine.blobs.folders[id] = KeptFolder(
            id: id, sizeBytes: isEmpty ? 0 : tree.sizeBytes, entryCount: isEmpty ? 0 : 1)
        beginWriting(id, on: machine)
    }

    func folderStored(as outputs: AttemptOutputs, of id: ContainerID, on machine: Machine) {
        if let tree = outputs.files {
            machine.blobs.folders[id]?.storedAs = tree.digest
        } else if outputs.failure == nil {
            machine.blobs.folders[id] = nil
        } else if let folder = machine.blobs.folders[id] {
            report(folder, on: machine)
        }
    }

    func keepFolder(of id: ContainerID, on machine: Machine) {
        guard let folder = machine.blobs.folders[id] else { return }
        guard machine.runtime[id] == nil else {
            return schedule(.keepFolder(id), on: machine, after: World.surveyTime.nanoseconds)
        }
        report(folder, on: machine)
    }

    /// Reports the work folders that have outlived their containers, as after a power cut.
    func reportFolders(of machine: Machine) {
        for folder in keptFolders(on: machine) { report(folder, on: machine) }
    }

    /// The disk space of the work folders whose containers are gone.
    func keptBytes(on machine: Machine) -> UInt64 {
        machine.blobs.folders.values.reduce(0) {
            $0 + (machine.runtime[$1.id] == nil ? $1.sizeBytes : 0)
        }
    }

    // MARK: Checks

    /// Checks that a node has a recorded reason to delete a work folder.
    func checkDeletion(ofFolder id: ContainerID, by machine: Machine) {
        guard let folder = machine.blobs.folders[id], folder.entryCount > 0, let node = machine.node
        else { return }
        if let tree = folder.storedAs, node.ask({ $0.namedTrees }).contains(tree) { return }
        guard let job = job(owning: id.task), node.task(job.id) != nil else {
            return count(.folderExpired)
        }
        let attempts = node.task(id.task)?.attempts
        let state = attempts?.last { $0.token == id.token }?.folder?.entry.state
        // Skip an attempt whose row is missing: a record shows only its newest attempts, and a
        // rolled-back disk may have lost the row.
        if let attempts, !attempts.contains(where: { $0.token == id.token }) { return }
        if state == .discarded, results.released.contains(job.id) || timed.runs[job.id] != nil {
            return count(.folderDiscarded)
        }
        if state == .removed || attempts == nil, treeChecker.wasAnyNearlyFull {
            return count(.folderRemoved)
        }
        checker.fail(
            "\(machine.name) deleted the unstored files of \(id), and its task does not say why",
            at: now)
    }

    /// Describes a work folder that is still on disk although its task does not list it as kept.
    var untoldFolder: String? {
        for machine in machines {
            for folder in keptFolders(on: machine) {
                guard let attempts = machine.node?.task(folder.id.task)?.attempts,
                    let attempt = attempts.last(where: { $0.token == folder.id.token }),
                    attempt.folder?.entry.state != .kept
                else { continue }
                return
                    "\(machine.name) keeps the folder of \(folder.id), and its task does not say so"
            }
        }
        return nil
    }

    // MARK: Helpers

    /// How long the runner takes to measure a folder.
    private static let surveyTime: Duration = .milliseconds(20)

    private func keptFolders(on machine: Machine) -> [KeptFolder] {
        machine.blobs.folders.values.filter { machine.runtime[$0.id] == nil }.sorted {
            $0.id < $1.id
        }
    }

    private func report(_ folder: KeptFolder, on machine: Machine) {
        if folder.entryCount > 0, folder.storedAs == nil { count(.folderKept) }
        tell(machine, .blobs(.folderKept(folder)))
    }
}

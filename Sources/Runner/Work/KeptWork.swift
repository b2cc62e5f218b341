import FileTrees
package import Model
import Synchronization

/// Takes over the `/work` of every container that goes, and deletes one only when the core says so.
///
/// The core's `FolderKeeper` has the rules. An attempt that never started, or that was stored and has left
/// nothing, has nothing to decide about.
package final class KeptWork: Sendable {
    private let folders: WorkFolders
    private let configuration: RunnerConfiguration
    private let sizeBytesMax: UInt64
    private let observer = Mutex<(@Sendable (KeptFolder) -> Void)?>(nil)
    /// Apart from each other, so that a long walk does not hold up the room that a deletion makes.
    private let (surveys, deletions) = (BlockingQueue(width: 1), BlockingQueue(width: 1))

    init(_ folders: WorkFolders, _ configuration: RunnerConfiguration) {
        (self.folders, self.configuration) = (folders, configuration)
        sizeBytesMax = WorkOutputs.sizeBytesMax(in: configuration.dataDirectory)
        deletions.add { folders.deleteRemains() }
    }

    /// Reports the folders that are kept, and all later ones; the handler is called on any thread.
    package func observe(_ handler: @escaping @Sendable (KeptFolder) -> Void) {
        observer.withLock { $0 = handler }
        for id in folders.kept.sorted() { surveys.add { [self] in report(id) } }
    }

    /// Begins to delete a folder.
    package func drop(_ id: ContainerID) { deletions.add { [folders] in folders.delete(id) } }

    /// Blocks until all that was begun is done.
    func waitUntilIdle() { for queue in [surveys, deletions] { queue.waitUntilEmpty() } }

    /// A container's layer is about to go; after a reboot, nobody knows whether it `mayHaveRun`.
    func release(_ paths: ContainerPaths, mayHaveRun: Bool) {
        let (id, work) = (paths.id, paths.work)
        if mayHaveRun, Files.exists(work.root), work.result.map({ $0.files != nil }) ?? true {
            folders.keep(id)
        }
        if folders.isKept(id) { surveys.add { [self] in report(id) } }
    }

    /// An attempt's files could not be stored; the core hears of them before it hears that.
    func keepUnstored(_ id: ContainerID) {
        folders.keep(id)
        report(id)
    }

    private func report(_ id: ContainerID) {
        guard let observer = observer.withLock({ $0 }), folders.isKept(id) else { return }
        // A container that is still there may be stored once more, and compared with its inputs.
        let isFinal = !Files.exists(ContainerPaths(id, configuration).bundle)
        observer(folders.read(id) { describe($0, of: id, isFinal: isFinal) })
    }

    private func describe(_ folder: WorkFolder, of id: ContainerID, isFinal: Bool) -> KeptFolder {
        if let tree = folder.result?.files {
            return KeptFolder(
                id: id, sizeBytes: tree.sizeBytes, entryCount: tree.entryCount,
                storedAs: tree.digest)
        }
        guard Files.exists(folder.root) else {
            return KeptFolder(id: id, sizeBytes: 0, entryCount: 0)
        }
        var options = PackOptions()
        options.sizeBytesMax = sizeBytesMax
        // A folder that cannot be walked to its end, such as one that is too deep, has something.
        guard let changes = try? folder.select(nil, options, ChangeSurvey.init) else {
            return KeptFolder(
                id: id, sizeBytes: DiskSurvey.sizeBytes(of: folder.root), entryCount: 1)
        }
        // Otherwise the inputs would stay unpacked for as long as the folder.
        if isFinal, changes.entryCount > 0, !folder.inputLayers.isEmpty,
            (try? ChangeSurvey(of: folder.root, options: folder.confined(options)))?.borrowed == []
        {
            folder.detachInputs()
        }
        return KeptFolder(id: id, sizeBytes: changes.sizeBytes, entryCount: changes.entryCount)
    }
}

import FileTrees
package import Model
import Synchronization

/// Keeps the `/work` folders of removed containers until the core asks to delete them.
///
/// The core's `FolderKeeper` has the rules. No folder is kept for an attempt that never started, or
/// whose stored outputs are empty.
package final class KeptWork: Sendable {
    private let folders: WorkFolders
    private let configuration: RunnerConfiguration
    private let sizeBytesMax: UInt64
    private let observer = Mutex<(@Sendable (KeptFolder) -> Void)?>(nil)
    /// Separate queues, so that a long scan does not delay a deletion that frees space.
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

    /// Calls `body` once the deletions that have begun are done.
    package func afterDeletions(_ body: @escaping @Sendable () -> Void) { deletions.add(body) }

    /// Blocks until all queued scans and deletions are done.
    func waitUntilIdle() { for queue in [surveys, deletions] { queue.waitUntilEmpty() } }

    /// Turns `/work` into a kept folder, if needed, before the container's layer is removed.
    ///
    /// `mayHaveRun` is whether the program started, which is only a guess after a reboot.
    func release(_ paths: ContainerPaths, mayHaveRun: Bool) {
        let (id, work) = (paths.id, paths.work)
        if mayHaveRun { gather(paths) }
        if mayHaveRun, Files.exists(work.root), work.result.map({ $0.files != nil }) ?? true {
            folders.keep(id)
        }
        if folders.isKept(id) { surveys.add { [self] in report(id) } }
    }

    /// Keeps a container's `/work` because its files could not be stored, and reports the kept
    /// folder ahead of that failure.
    func keepUnstored(_ paths: ContainerPaths) {
        gather(paths)
        folders.keep(paths.id)
        report(paths.id)
    }

    /// Moves the results in an ended container's root layer into its `/work`, unless they are stored.
    func gather(_ paths: ContainerPaths, withStrays: Bool = true) {
        guard paths.work.result == nil, !folders.isKept(paths.id),
            let layer = LayerResults(of: paths)
        else { return }
        folders.change(paths.id) { layer.move(into: paths.work, withStrays: withStrays) }
    }

    private func report(_ id: ContainerID) {
        guard let observer = observer.withLock({ $0 }), folders.isKept(id) else { return }
        // Keep the inputs while the container exists: storing its outputs again would need them.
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
        // A folder that cannot be fully scanned, such as a very deep one, counts as non-empty.
        guard let changes = try? folder.select(nil, options, ChangeSurvey.init) else {
            return KeptFolder(
                id: id, sizeBytes: DiskSurvey.use(of: folder.root).bytes, entryCount: 1)
        }
        // Release the unpacked inputs if possible, or they use disk space while the folder is kept.
        if isFinal, changes.entryCount > 0, !folder.inputLayers.isEmpty,
            (try? ChangeSurvey(of: folder.root, options: folder.confined(options)))?.borrowed == []
        {
            folder.detachInputs()
        }
        var kept = KeptFolder(id: id, sizeBytes: changes.sizeBytes, entryCount: changes.entryCount)
        kept.isTrimmed = folder.removalNotice != nil
        return kept
    }
}

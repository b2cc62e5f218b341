import FileTrees
import Model

/// Stores all changes to a live-sync task's `/work`, regardless of ignore rules.
///
/// For a file that may be half-written, the previous version is reused, so other files are not held
/// up. The `--checkpoint` folders are updated all together or not at all.
struct LiveSyncPacker: Sendable {
    /// The files that may be half-written.
    struct Doubts {
        var paths: Set<TreePath>
        /// Whether the `--checkpoint` folders may be half-written.
        var hasNamed = false
        /// Whether this is the attempt's last sync, which must list skipped files for the user.
        var isFinal = false
    }

    let folder: CheckpointFolder
    private let packer: CheckpointPacker

    /// How long before a kill the program may have opened a file without any scan noticing.
    private static let unseenTime = LiveSyncWatch.pause + CheckpointPacker.quietTimeMin

    /// Makes a packer; `nil` without live sync, or if `--checkpoint` covers all of `/work`.
    init?(_ folder: CheckpointFolder, _ packer: CheckpointPacker) {
        guard folder.hasLiveSync, !folder.namedPaths.contains(.root) else { return nil }
        (self.folder, self.packer) = (folder, packer)
    }

    var namedPaths: [TreePath] { folder.namedPart?.paths ?? [] }

    /// Scans the metadata of the files outside the `--checkpoint` folders; blocks the thread.
    func look(open: Set<TreePath>) throws -> LiveSyncScan {
        let named = namedPaths
        return try LiveSyncScan(
            of: folder.work, without: named,
            open: open.filter { path in !named.contains { $0.contains(path) } })
    }

    /// Returns a failure if the `--checkpoint` paths are not folders or are empty, which waiting
    /// for a quiet moment would not fix.
    static func flaw(in survey: FolderSurvey) -> CheckpointFailure? {
        if survey.finding == .notFolder { return CheckpointFailure(.notFolder) }
        return survey.hasFiles ? nil : CheckpointFailure(.empty)
    }

    /// Stores the live-sync files; blocks the thread.
    ///
    /// - Parameters:
    ///   - look: A prior scan; its open files are not read.
    ///   - mapped: The mapped files of the named folders; `nil` if those folders are not read.
    ///   - previous: The tree that the core knows.
    ///   - isCanceled: Aborts the read.
    ///   - judge: Called after the read; returns the possibly half-written files.
    /// - Returns: `nil` if `judge` returned `nil`.
    /// - Throws: An error for `CheckpointFailure.init(_:in:)`.
    func store(
        after look: LiveSyncScan, named mapped: Set<TreePath>?, previous: BlobDigest?,
        isCanceled: @escaping () -> Bool = { false }, judge: () throws -> Doubts?
    ) throws -> CheckpointResult? {
        let before = latestTree(previous)
        defer { withExtendedLifetime(before) {} }
        return try packer.limit.run { ticket -> CheckpointResult? in
            let writer = packer.blobs.writer(for: .outputs)
            var options = PackOptions()
            options.sizeBytesMax = packer.sizeBytesMax
            options.progress = { ticket.admit($0, isCanceled: isCanceled) }
            options.isCanceled = isCanceled
            var files = try packLoose(without: look.open, into: writer, options)
            let named = try mapped.flatMap { try packNamed(mapped: $0, into: writer, options) }
            guard let doubts = try judge() else { return nil }
            let old = try before.map { try FileListing($0.tree, from: $0.reader) } ?? FileListing()
            files.take(doubts.paths, from: old)
            files.take(Set(namedPaths), from: doubts.hasNamed ? old : named ?? old)
            files.markUnfinished(doubts.isFinal ? doubts.paths.filter(look.hasFile) : [])
            // An empty tree is needed only to record that earlier changes were undone.
            if files.items.isEmpty, previous == nil, folder.lastTree == nil { return .unchanged }
            let tree = try files.write(into: writer)
            try writer.commit(tree)
            // If the set of busy files changed since the scan, the tree may lack changes. In that
            // case, force the next sync to repack by recording a version that matches no scan: the
            // tree's own digest.
            folder.remember(tree.digest, as: doubts.paths == look.open ? look.version : tree.digest)
            return tree.digest == previous ? .unchanged : .stored(tree)
        }
    }

    /// Stores the files of a live-sync container that has ended; blocks the thread.
    func storeFinal(_ request: CheckpointRequest, _ paths: ContainerPaths) throws
        -> CheckpointResult
    {
        let look = try self.look(open: openAtEnd(request, paths))
        let doubts = Doubts(paths: doubtsAtEnd(in: look, request, paths), isFinal: true)
        let obstacle = try judgeNamed(request, paths)
        let result = try store(
            after: look, named: obstacle == nil ? [] : nil, previous: request.previous
        ) { doubts }
        guard let obstacle else { return result ?? .unchanged }
        guard case .stored(let tree)? = result else { return .notStored(obstacle) }
        return .storedWithRemark(tree, CheckpointRemark(.folderKept, detail: obstacle.message))
    }

    /// The files that an ended program may have left open, since it was cut short.
    func openAtEnd(_ request: CheckpointRequest, _ paths: ContainerPaths) -> Set<TreePath> {
        let wasCutShort =
            request.occasion == .killed || request.occasion == .failed && stop(paths) != nil
        return wasCutShort ? LiveSyncWriters.recorded(in: folder) : []
    }

    /// The files that an ended program may have left half-written.
    func doubtsAtEnd(in look: LiveSyncScan, _ request: CheckpointRequest, _ paths: ContainerPaths)
        -> Set<TreePath>
    {
        guard request.occasion == .killed else { return look.open }
        let now = WallTime(milliseconds: FolderSurvey.nowNanoseconds / 1_000_000)
        let unseen = (Files.written(paths.exitFile) ?? now) + (.zero - Self.unseenTime)
        return look.open.union(look.files(changedSince: max(unseen, stop(paths) ?? unseen)))
    }

    private func stop(_ paths: ContainerPaths) -> WallTime? {
        folder.stopTime ?? Files.written(paths.endCauseFile)
    }

    /// Checks the final `--checkpoint` folders, and plans a rollback if they are half-written.
    ///
    /// - Returns: Why they cannot be stored; `nil` if they can.
    private func judgeNamed(_ request: CheckpointRequest, _ paths: ContainerPaths) throws
        -> CheckpointFailure?
    {
        guard let part = folder.namedPart else { return nil }
        let end = try FolderEnd(of: part, request.occasion, paths)
        guard let file = end.doubtfulFile else { return Self.flaw(in: end.survey) }
        if let (tree, reader) = latestTree(request.previous) {
            let old = try FileListing(tree, from: reader)
            if part.paths.contains(where: { old.items[$0] != nil }) {
                folder.planRollback(to: tree)
            }
        }
        return CheckpointFailure(.interrupted, detail: FileTreeError.quoted("\(file)"))
    }

    /// The newest live-sync tree in the local blob store; it may be newer than `previous`, the last
    /// tree that the core knows of.
    func latestTree(_ previous: BlobDigest?) -> (tree: BlobDigest, reader: TreeReader)? {
        for case let tree? in [folder.lastTree, previous, folder.startTree] {
            if let reader = try? packer.blobs.reader(of: tree) { return (tree, reader) }
        }
        return nil
    }

    /// Packs the changes outside the `--checkpoint` folders.
    func packLoose(
        without open: Set<TreePath>, into writer: TreeWriter, _ options: PackOptions
    ) throws -> FileListing {
        let cache = UploadCache(path: "\(folder.records)/desk-cache")
        let omitted = open.union(namedPaths + [CheckpointMarks.folder])
        var options = options
        options.cache = cache
        options.presentBlobs = BlobSet(try cache.blobs().filter(writer.contains))
        options.filter = { path, _ in omitted.contains(path) ? .skip : .include }
        return try folder.work.view { top, changes in
            options.selection = changes
            options.marks = CheckpointMarks(
                deleted: try DeletedInputs(in: top, changes: changes).paths)
            return try listing(of: folder.work.pack(top, into: writer, options))
        }
    }

    /// Packs the `--checkpoint` folders; returns `nil` if there are none, or if they have just
    /// vanished.
    private func packNamed(mapped: Set<TreePath>, into writer: TreeWriter, _ options: PackOptions)
        throws -> FileListing?
    {
        var options = options
        options.uncachedPaths = mapped
        do {
            return try folder.namedPart.map {
                try listing(of: $0.pack(into: writer, options: options))
            }
        } catch is CheckpointFailure {
            return nil
        }
    }

    private func listing(of tree: FileTree) throws -> FileListing {
        try FileListing(tree.digest, from: packer.blobs.treeSource)
    }
}

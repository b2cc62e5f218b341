import FileTrees
import Model
import Synchronization

/// Why a snapshot of a task's files was not taken.
package struct SnapshotFailure: Error, Hashable, Sendable {
    /// The kind of failure.
    package enum Code: Hashable, Sendable {
        /// The path is not inside `/work`.
        case invalid
        /// There is no such path, or the node does not have the task's folder.
        case notFound
        /// Too many snapshots are being taken.
        case overloaded
        /// The files could not be read or stored.
        case storage
    }

    /// The kind of failure.
    package let code: Code
    /// The error message.
    package let message: String

    init(_ code: Code, _ message: String) {
        self.code = code
        self.message = message
    }
}

/// Stores files of tasks' folders as trees: the outputs of ended tasks, and snapshots.
final class WorkOutputs: Sendable {
    /// How many snapshots are taken at once; more are refused.
    static let snapshotsMax = 32
    /// The most caches per task folder for repeated snapshots; a path's hash selects its cache.
    private static let roundCachesMax = 16

    private typealias Selection = (tree: FileTree, marks: OutputMarks, remarks: [OutputRemark])

    let lent: LentTrees
    private let blobs: BlobStore
    private let folders: WorkFolders
    private let limit: LargeJobLimit
    private let sizeBytesMax: UInt64
    private let snapshots = BlockingQueue(width: WorkOutputs.snapshotsMax)
    private let snapshotCount = Mutex(0)

    init(blobs: BlobStore, folders: WorkFolders, limit: LargeJobLimit, dataDirectory: String) {
        self.blobs = blobs
        self.folders = folders
        self.limit = limit
        lent = LentTrees(folders)
        sizeBytesMax = Self.sizeBytesMax(in: dataDirectory)
    }

    /// The size limit for packing a tree.
    ///
    /// Only sparse files can exceed the disk's size, and packing those could take hours.
    static func sizeBytesMax(in dataDirectory: String) -> UInt64 {
        let diskBytes = DiskSpace(of: dataDirectory)?.totalSizeBytes ?? 0
        return min(TreeLimits.sizeBytesMax, diskBytes == 0 ? .max : diskBytes)
    }

    /// Stores the outputs of a container that ran with `/work`; blocks, and can be repeated.
    func store(_ paths: ContainerPaths, _ files: TaskFiles) -> AttemptOutputs {
        let id = paths.id
        // A rollback mounts the upper folder again, and the held overlay would not show its changes.
        if folders.read(id, { CheckpointFolder(in: $0)?.isRollbackPlanned }) == true {
            folders.change(id) {}
        }
        return folders.read(id) { folder in
            // What is left stays in the folder: the disk has no room for a copy.
            if let notice = folder.removalNotice { return AttemptOutputs(failure: notice) }
            do {
                return try folder.isReady ? store(folder, files, paths) : storeAgain(folder)
            } catch {
                return AttemptOutputs(failure: folder.describe(error))
            }
        }
    }

    private func store(_ folder: WorkFolder, _ files: TaskFiles, _ paths: ContainerPaths) throws
        -> AttemptOutputs
    {
        let checkpoint = CheckpointFolder(in: folder)
        HomeLookups(of: paths).removeWhiteouts()
        try checkpoint?.rollBack(from: blobs)
        let hidden = checkpoint?.rolledBackPaths ?? []
        var found = try select(files, of: folder, hidden: hidden)
        var unfiltered = files
        unfiltered.downloads = []
        let unmatched = try unmatchedPatterns(of: files, in: found.tree, paths)
        if unmatched != nil {
            found = try select(unfiltered, of: folder, hidden: hidden)
        } else if paths.needsMatches, found.remarks == [OutputRemark(.noResult)] {
            try hold(select(unfiltered, of: folder, hidden: hidden), beside: &found)
        }
        var marks = found.marks
        try CarriedWork(folder: folder, blobs: blobs).mark(&marks)
        var outputs = try adding(
            LayerResults(of: paths), to: found.tree, marks,
            onlyNamed: !files.downloads.isEmpty && unmatched == nil)
        let held = HeldFiles(of: paths)
        if held.hasFiles {
            outputs.files = try adding(to: outputs.files) {
                try held.pack(into: $0, $1, reading: blobs.treeSource)
            }
        }
        outputs.remarks += [unmatched].compactMap { $0 } + found.remarks
        marks.looked = HomeLookups(of: paths).names
        if !marks.isEmpty {
            let writer = blobs.writer(for: .outputs)
            let tree = try marks.write(into: writer)
            try writer.commit(tree)
            outputs.marks = tree
        }
        folder.record(outputs)
        return outputs
    }

    /// Stores the outputs that `files` asks for, and compares them with the inputs.
    private func select(_ files: TaskFiles, of folder: WorkFolder, hidden: [TreePath]) throws
        -> Selection
    {
        let tree = try store(try folder.outputs(of: files), of: folder, unlessEmpty: true)
        // Ignore errors: outputs can be returned without output marks.
        let found = try? MarkFinder(folder: folder, files: files, blobs: blobs)
            .find(for: tree.entryCount == 0 ? nil : tree, hidden: hidden)
        return (tree, found?.0 ?? OutputMarks(), found?.1 ?? [])
    }

    /// Keeps what a task has made among the held files, since `--download` matches only old ones.
    ///
    /// That fails nothing: the pattern may be outdated, but a build may also be up to date.
    private func hold(_ all: Selection, beside matches: inout Selection) throws {
        guard all.tree.entryCount > 0 else { return }
        let made = try FileListing(all.tree.digest, from: blobs.treeSource).items.filter {
            $0.value.entry.kind == .file && !$0.key.isToolRecord && all.marks.isMade($0.key)
        }
        guard let names = made.keys.sorted().reduce(into: PathTally(), { $0.add($1) }).text else {
            return
        }
        let tree = try adding(to: matches.tree) { _, _ in
            var listing = FileListing()
            for (path, item) in made {
                let place = TreePath(valid: TreePath.held.bytes + [0x2F] + path.bytes)
                if let place { listing.items[place] = item }
            }
            return listing
        }
        matches.tree = tree ?? matches.tree
        matches.remarks = [OutputRemark(.otherFiles, detail: names)]
    }

    /// Stores the new files of a container that ran without `/work`; blocks the thread.
    func storeNewFiles(_ paths: ContainerPaths) -> AttemptOutputs {
        guard let layer = LayerResults(of: paths), layer.isPlain else { return AttemptOutputs() }
        do {
            guard !folders.isKept(paths.id) else { throw RunnerError("an earlier try has failed") }
            let outputs = try adding(layer, to: nil, OutputMarks(), onlyNamed: false)
            if outputs.files != nil, (try? Files.makeDirectory(paths.work.directory)) != nil {
                paths.work.record(outputs)
            }
            return outputs
        } catch {
            return AttemptOutputs(failure: "\(error)".replacing("\(paths.layer)/upper", with: ""))
        }
    }

    /// The outputs with the results of the root layer, and a remark if some of those are strays.
    private func adding(
        _ layer: LayerResults?, to work: FileTree?, _ marks: OutputMarks, onlyNamed: Bool
    ) throws -> AttemptOutputs {
        var outputs = AttemptOutputs(files: work?.entryCount == 0 ? nil : work)
        guard let layer else { return outputs }
        outputs.files = try adding(to: outputs.files) {
            try layer.pack(onlyNamed: onlyNamed, into: $0, $1, reading: blobs.treeSource)
        }
        guard let tree = outputs.files?.digest, outputs.files != work || !layer.named.isEmpty
        else { return outputs }
        var strays = PathTally()
        let reader = try blobs.reader(of: tree)
        try TreeManifest(root: tree, from: reader).forEachEntry(from: reader) {
            if layer.isStray($0), marks.isMade($0.path) {
                strays.add(Array($0.path.shownFromHome.utf8))
            }
        }
        outputs.remarks = [strays.wholeText.map { OutputRemark(.outsideFiles, detail: $0) }]
            .compactMap { $0 }
        return outputs
    }

    /// Stores a tree that has the entries of `others`, and those that `pack` stores.
    private func adding(
        to others: FileTree?, _ pack: (TreeWriter, PackOptions) throws -> FileListing
    ) throws -> FileTree? {
        try limit.run { ticket in
            let writer = blobs.writer(for: .outputs)
            var options = PackOptions()
            (options.progress, options.sizeBytesMax) = ({ ticket.admit($0) }, sizeBytesMax)
            options.isUntrusted = true
            var listing = try pack(writer, options)
            guard !listing.items.isEmpty else { return others }
            if let others {
                let items = try FileListing(others.digest, from: blobs.treeSource).items
                listing.items.merge(items) { own, _ in own }
            }
            let tree = try listing.write(into: writer)
            try writer.commit(tree)
            return tree
        }
    }

    /// A remark on the patterns of `--download` that a program which has succeeded left unmatched.
    private func unmatchedPatterns(of files: TaskFiles, in tree: FileTree, _ paths: ContainerPaths)
        throws -> OutputRemark?
    {
        guard paths.needsMatches, !files.downloads.isEmpty else { return nil }
        var patterns = files.downloads
        if tree.entryCount > 0 {
            let reader = try blobs.reader(of: tree.digest)
            patterns = try DownloadGlobs(patterns).unmatched(
                in: TreeManifest(root: tree.digest, from: reader), from: reader)
        }
        if !patterns.isEmpty, files.inputs != nil {
            // A pattern may be meant for what the task deletes.
            let deleted = try paths.work.view { try DeletedInputs(in: $0, changes: $1).paths }
            patterns = try DownloadGlobs.unmatched(patterns, among: deleted)
        }
        return patterns.reduce(into: PathTally()) { $0.add(Array($1.utf8)) }.wholeText.map {
            OutputRemark(.unmatched, detail: $0)
        }
    }

    /// Commits the recorded outputs again, for a folder that was deleted to free space.
    private func storeAgain(_ folder: WorkFolder) throws -> AttemptOutputs {
        guard let outputs = folder.result else {
            throw RunnerError("the task's files were removed because the node's disk was full")
        }
        for tree in outputs.trees { try blobs.writer(for: .outputs).commit(tree) }
        return outputs
    }

    private func store(
        _ selection: PackSelection?, of folder: WorkFolder, unlessEmpty: Bool
    ) throws -> FileTree {
        try limit.run { ticket in
            let writer = blobs.writer(for: .outputs)
            let tree = try folder.pack(
                selection, into: writer, sizeBytesMax: sizeBytesMax, ticket: ticket)
            if tree.entryCount > 0 || !unlessEmpty { try writer.commit(tree) }
            return tree
        }
    }

    // MARK: Snapshots

    private func lend(_ selection: PackSelection?, of folder: WorkFolder, _ id: ContainerID) throws
        -> FileTree
    {
        try limit.run { ticket in
            var options = PackOptions()
            options.progress = { ticket.admit($0) }
            options.sizeBytesMax = sizeBytesMax
            return try lent.lend(selection, of: folder, id, options)
        }
    }

    /// Stores the current outputs at or below `path`, reading only files changed since last stored.
    private func storeRound(below path: TreePath, of folder: WorkFolder, _ files: TaskFiles) throws
        -> FileTree
    {
        // The follower would delete its copies of the removed files.
        if let notice = folder.removalNotice { throw RunnerError(notice) }
        return try limit.run { ticket in
            let writer = blobs.writer(for: .round)
            let number = Int(BlobDigest(hashing: path.bytes).bytes[0]) % Self.roundCachesMax
            let cache = UploadCache(path: "\(folder.directory)/followed-\(number)")
            var options = PackOptions()
            (options.cache, options.growthSource) = (cache, blobs.treeSource)
            options.presentBlobs = BlobSet(try cache.blobs().filter(writer.contains))
            options.narrow(to: path, matching: try folder.patterns(of: files))
            if path.isRoot, files.downloads.isEmpty,
                CheckpointFolder(in: folder)?.hasLiveSync == true
            {
                // The client of `--sync` also applies deletions.
                options.marks.deleted = try folder.view {
                    try DeletedInputs(in: $0, changes: $1).paths
                }
                options.filter = { [other = options.filter] in
                    $0 == CheckpointMarks.folder ? .skip : other?($0, $1) ?? .include
                }
            }
            let tree = try folder.pack(
                nil, into: writer, sizeBytesMax: sizeBytesMax, ticket: ticket, options: options)
            if tree.entryCount > 0 { try writer.commit(tree) }
            return tree
        }
    }

    /// Stores marks with just the names that a running task has looked for so far.
    private func storeLookups(of folder: WorkFolder) throws -> FileTree {
        var marks = OutputMarks()
        marks.looked = folder.container.map { HomeLookups(of: $0).names } ?? []
        let writer = blobs.writer(for: .round)
        let tree = try marks.write(into: writer)
        if tree.entryCount > 0 { try writer.commit(tree) }
        return tree
    }

    /// Asynchronously snapshots `path` in a task's folder, or the outputs so far if it is `nil`.
    ///
    /// With `isLending`, the snapshot is served from the folder instead of being stored.
    func snapshot(
        _ id: ContainerID, _ files: TaskFiles, path: String?, isLending: Bool,
        _ handler: @escaping @Sendable (Result<FileTree, SnapshotFailure>) -> Void
    ) {
        let isAdmitted = snapshotCount.withLock { count in
            guard count < WorkOutputs.snapshotsMax else { return false }
            count += 1
            return true
        }
        guard isAdmitted else {
            let message =
                "the task's node is taking \(WorkOutputs.snapshotsMax) snapshots already; try "
                + "again later"
            return handler(.failure(SnapshotFailure(.overloaded, message)))
        }
        snapshots.add { [self] in
            let result = folders.read(id) {
                snapshot(of: $0, files, path: path, lending: isLending ? id : nil)
            }
            snapshotCount.withLock { $0 -= 1 }
            handler(result)
        }
    }

    private func snapshot(
        of folder: WorkFolder, _ files: TaskFiles, path: String?, lending id: ContainerID?
    ) -> Result<FileTree, SnapshotFailure> {
        // A kept folder may have lost its ready marker in a power cut.
        guard folder.isReady || id != nil && Files.exists(folder.root) else {
            let message = "the task has no \(TaskFiles.directory) folder on its node"
            return .failure(SnapshotFailure(.notFound, message))
        }
        let scope: SnapshotScope
        do {
            scope = try SnapshotScope(path)
        } catch {
            return .failure(SnapshotFailure(.invalid, "\(error)"))
        }
        do {
            let wanted = scope.path
            if scope == .lookups { return .success(try storeLookups(of: folder)) }
            if scope.isFollowed {
                return .success(try storeRound(below: wanted ?? .root, of: folder, files))
            }
            let selection = try wanted.map { PackSelection.below($0) } ?? folder.outputs(of: files)
            let mustExist = wanted?.isRoot == false
            let tree =
                try id.map { try lend(selection, of: folder, $0) }
                ?? store(selection, of: folder, unlessEmpty: mustExist)
            guard let wanted, mustExist, tree.entryCount == 0 else { return .success(tree) }
            let message = "\(wanted): no such file or folder in the task's \(TaskFiles.directory)"
            return .failure(SnapshotFailure(.notFound, message))
        } catch {
            let isMissing = (error as? FileTreeError)?.code == .notFound
            let message = "could not copy the task's files: \(folder.describe(error))"
            return .failure(SnapshotFailure(isMissing ? .notFound : .storage, message))
        }
    }
}

extension ContainerPaths {
    /// Whether the program has succeeded, and each pattern of its `--download` must match.
    fileprivate var needsMatches: Bool {
        Files.exists(patternsMark) && exitCode == 0 && endCause == nil
    }
}

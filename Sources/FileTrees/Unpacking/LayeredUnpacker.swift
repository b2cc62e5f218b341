import Model

/// Unpacks several trees into one folder that nobody else uses yet.
///
/// Folders are merged; if names clash, the earlier tree wins. Symlinks are never followed, so one
/// tree's link cannot make a later tree write outside the folder.
package final class LayeredUnpacker {
    /// The new paths of entries that were renamed because their own paths already existed.
    package private(set) var renamed = PathTally()
    /// Those of `renamed` that are results, and no run folders or records of tools.
    package private(set) var clashes = PathTally()
    /// The entries that were left out because their paths already existed.
    package private(set) var displaced = PathTally()
    /// The entries that were left out because of `add`'s `exclusions`.
    package private(set) var excluded = PathTally()

    private let folder: String
    private let options: UnpackOptions
    private let order = ChangeOrder()

    /// Prepares to unpack into an existing folder.
    package init(into folder: String, options: UnpackOptions = UnpackOptions()) {
        self.folder = folder
        self.options = options
    }

    /// Unpacks a tree's entries at and below `path`, together with their parent folders.
    ///
    /// - Parameters:
    ///   - manifest: The tree.
    ///   - path: The part to unpack, at the same path; link targets and database journals come too.
    ///   - exclusions: Files and links to leave out.
    ///   - omitted: Subtrees to leave out, without counting them in `excluded`.
    ///   - defers: Whether a file or link of the part is left to `fill`.
    ///   - suffix: Added to an entry's name if a different entry already has that name. Without
    ///     a suffix, such an entry is left out.
    ///   - separate: The folders that get the suffix too, instead of being merged.
    ///   - source: Supplies the tree's blobs.
    ///   - admit: Called with the part's size before anything is written; may throw to refuse it.
    /// - Returns: Whether the tree has anything there; if not, nothing was written.
    /// - Throws: `FileTreeError`, or the error of `source` or `admit`; some entries may be in place.
    @discardableResult
    package func add(
        _ manifest: TreeManifest, below path: TreePath = .root,
        except exclusions: Set<TreePath> = [], omitting omitted: Set<TreePath> = [],
        deferring defers: (TreePath) -> Bool = { _ in false }, suffix: String?,
        separating separate: Set<TreePath> = [], from source: some BlobSource,
        admit: (TreeProgress) throws -> Void = { _ in }
    ) throws -> Bool {
        var meter = ProgressMeter(report: options.progress, isCanceled: options.isCanceled)
        try meter.add()
        guard !omitted.contains(where: { $0.contains(path) }) else { return false }
        var part = DownloadGlobs(path: path)
        if !path.isRoot, let route = try LinkResolver(manifest, from: source).resolve(path),
            let link = route.links.first, !route.end.contains(link)
        {
            for other in route.links + [route.end] { part.add(other) }
        }
        let size =
            path.isRoot
            ? TreeProgress(manifest.tree) : try size(of: part, in: manifest, from: source)
        guard size.entryCount > 0 else { return false }
        try admit(size)
        for journal in path.journals where size.entryCount == 1 { part.add(journal) }
        var reader = TreeReader(manifest, source: source)
        let writer = try LayerWriter(
            folder: folder, owner: options.owner, suffix: suffix, separate: separate, order: order
        ) {
            [self] clash in
            guard let suffix else { return displaced.add(clash) }
            renamed.add(clash)
            let isRunFolder = separate.contains { clash.bytes.starts(with: $0.bytes + suffix.utf8) }
            if !isRunFolder, !clash.isToolRecord { clashes.add(clash) }
        }
        var skipped: TreePath?
        try reader.read { entry in
            if omitted.contains(entry.path), skipped?.contains(entry.path) != true {
                skipped = entry.path
            }
            guard skipped?.contains(entry.path) != true,
                path.isRoot
                    || part.decision(on: entry.path, isFolder: entry.kind == .folder) != .skip
            else { return false }
            if entry.kind != .folder, defers(entry.path) { return false }
            guard exclusions.contains(entry.path) else { return true }
            excluded.add(entry.path)
            return false
        } body: { piece in
            try meter.add(piece)
            try writer.write(piece)
            return true
        }
        try writer.finish()
        return true
    }

    /// Writes a file with this content; `entries` are the folders above it, and then the file.
    package func add(_ entries: [TreeEntry], content: [UInt8]) throws {
        let writer = try LayerWriter(
            folder: folder, owner: options.owner, suffix: nil, order: order
        ) { _ in }
        for var entry in entries {
            if entry.kind == .file { entry.sizeBytes = UInt64(content.count) }
            try writer.write(entry, content: entry.kind == .file ? content : [])
        }
        try writer.finish()
    }

    /// Whether any tree has put an entry at a path.
    package func has(_ path: TreePath) -> Bool { path.exists(in: folder) }

    /// Makes the newest entries the newest by ctime too.
    package func orderTimes() { order.restore() }

    /// Orders the ctimes, and writes the stamps that reveal later changes, if `baselinePath` is set.
    package func finish() throws {
        orderTimes()
        guard let baseline = options.baselinePath.map(StampWriter.init) else { return }
        var walkOptions = PackOptions()
        walkOptions.isCanceled = options.isCanceled
        var latestChangeNanoseconds: Int64 = 0
        try SelectedWalk([PackSource(path: folder)], options: walkOptions).run { item in
            baseline.append(Stamp(path: item.path, status: item.status))
            latestChangeNanoseconds = max(latestChangeNanoseconds, item.status.changedNanoseconds)
        }
        try baseline.commit()
        // Wait one clock tick, so that any later edit gets a different ctime from the one in the
        // stamps.
        FileClock.waitUntilPassed(latestChangeNanoseconds)
    }

    /// Unpacks the files that `add` deferred, unless something already exists at their paths.
    package func fill(
        with files: Set<TreePath>, of manifest: TreeManifest, from source: some BlobSource
    ) throws {
        var meter = ProgressMeter(report: options.progress, isCanceled: options.isCanceled)
        var wanted: Set<TreePath> = []
        for var path in files where !has(path) {
            while !path.isRoot, wanted.insert(path).inserted { path = path.parent }
        }
        guard !wanted.isEmpty else { return }
        var reader = TreeReader(manifest, source: source)
        let writer = try LayerWriter(
            folder: folder, owner: options.owner, suffix: nil, order: order
        ) { _ in }
        try reader.read { entry in
            wanted.contains(entry.path)
        } body: { piece in
            try meter.add(piece)
            try writer.write(piece)
            return true
        }
        try writer.finish()
    }

    private func size(
        of part: DownloadGlobs, in manifest: TreeManifest, from source: some BlobSource
    ) throws -> TreeProgress {
        var size = TreeProgress()
        try manifest.forEachEntry(from: source) { entry in
            guard part.matches(entry.path, isFolder: entry.kind == .folder) else { return }
            size.sizeBytes += entry.sizeBytes
            size.entryCount += 1
        }
        return size
    }
}

import Model

/// Unpacks several trees over each other, into a folder that nobody else uses yet.
///
/// Folders are merged, and any other entry replaces what has its name. As with `TreeUnpacker`, no link is
/// followed, so a link of one tree cannot lead a later tree out of the folder.
package struct LayeredUnpacker {
    private let folder: String
    private let options: UnpackOptions

    /// Prepares to unpack into an existing folder.
    package init(into folder: String, options: UnpackOptions = UnpackOptions()) {
        self.folder = folder
        self.options = options
    }

    /// Unpacks what a tree has at and below a path, with the folders above it.
    ///
    /// - Parameters:
    ///   - manifest: The tree.
    ///   - path: The part to take, which keeps its place.
    ///   - source: Has the tree's blobs.
    ///   - admit: Is told the part's size before anything is written, and may refuse it.
    /// - Returns: Whether the tree has anything there; if not, nothing was written.
    /// - Throws: `FileTreeError`, or the error of `source` or `admit`; some entries may be in place.
    @discardableResult
    package func add(
        _ manifest: TreeManifest, below path: TreePath = .root, from source: some BlobSource,
        admit: (TreeProgress) throws -> Void = { _ in }
    ) throws -> Bool {
        var meter = ProgressMeter(report: options.progress, isCanceled: options.isCanceled)
        try meter.add()
        let size = try size(below: path, in: manifest, from: source)
        guard size.entryCount > 0 else { return false }
        try admit(size)
        var reader = TreeReader(manifest, source: source)
        let writer = try FreshWriter(folder: folder, replacingFor: options.owner)
        try reader.read { entry in
            path.contains(entry.path) || entry.path.contains(path)
        } body: { piece in
            try meter.add(piece)
            try writer.write(piece)
            return true
        }
        try writer.finish()
        return true
    }

    /// Writes the baseline of all that is in the folder, if the options ask for one.
    package func finish() throws {
        guard let baseline = options.baselinePath.map(StampWriter.init) else { return }
        var walkOptions = PackOptions()
        walkOptions.isCanceled = options.isCanceled
        var latestChangeNanoseconds: Int64 = 0
        try SelectedWalk([PackSource(path: folder)], options: walkOptions).run { item in
            baseline.append(Stamp(path: item.path, status: item.status))
            latestChangeNanoseconds = max(latestChangeNanoseconds, item.status.changedNanoseconds)
        }
        try baseline.commit()
        // From the next tick on, any edit gives a file another ctime than the baseline has.
        FileClock.waitUntilPassed(latestChangeNanoseconds)
    }

    private func size(
        below path: TreePath, in manifest: TreeManifest, from source: some BlobSource
    ) throws -> TreeProgress {
        if path.isRoot { return TreeProgress(manifest.tree) }
        var size = TreeProgress()
        try manifest.forEachEntry(from: source) { entry in
            guard path.contains(entry.path) else { return }
            size.sizeBytes += entry.sizeBytes
            size.entryCount += 1
        }
        return size
    }
}

/// Metadata in a checkpoint of all of `/work`: the deleted inputs and the ignored paths.
///
/// Each path is an empty file below `.magpie/deleted` or `.magpie/ignored`, so that the checkpoints
/// of several ranks are merged like any trees.
package struct CheckpointMarks: Hashable, Sendable {
    /// The inputs that the task deleted: topmost paths only, in order.
    package var deleted: [TreePath]
    /// The first few of the task's paths that ignore rules excluded from the checkpoint, sorted.
    package var ignored: [TreePath]

    /// The folder whose entries mark deleted, ignored or unfinished paths in a `/work` checkpoint.
    package static let folder = TreePath(unchecked: Array(".magpie".utf8))

    private static let deletedFolder = folder.appending(ArraySlice("deleted".utf8))
    private static let ignoredFolder = folder.appending(ArraySlice("ignored".utf8))

    /// Creates a checkpoint's lists of deleted and ignored paths.
    package init(deleted: [TreePath] = [], ignored: [TreePath] = []) {
        (self.deleted, self.ignored) = (deleted, ignored)
    }

    /// Reads the paths that a checkpoint's tree marks as deleted or ignored.
    package init(in manifest: TreeManifest, from source: some BlobSource) throws {
        self.init()
        try manifest.forEachEntry(from: source) { entry in
            guard entry.kind == .file else { return }
            if let path = entry.path.relative(to: Self.deletedFolder) { deleted.append(path) }
            if let path = entry.path.relative(to: Self.ignoredFolder) { ignored.append(path) }
        }
    }

    /// Whether an entry is the `.magpie` folder of checkpoint marks, whose zero mtime distinguishes
    /// it from a `.magpie` that the task made.
    package static func begin(at entry: TreeEntry) -> Bool {
        entry.path == folder && entry.kind == .folder && entry.modifiedNanoseconds == 0
    }

    /// The ignored paths for a message, such as `'build' and 2 more`; `nil` if there are none.
    package var ignoredText: String? {
        ignored.reduce(into: PathTally()) { $0.add($1) }.text
    }

    /// Tree entries for the marker files that record deleted and ignored paths, and for their
    /// parent folders, in an order that is the same on every node.
    func entries() throws(FileTreeError) -> [TreeEntry] {
        let files =
            deleted.map { Self.deletedFolder.appending($0.bytes[...]) }
            + ignored.map { Self.ignoredFolder.appending($0.bytes[...]) }
        var entries: [TreeEntry] = []
        for file in files {
            guard TreePath.isValid(file.bytes) else {
                throw FileTreeError(.limit, "a deleted or ignored path is too long or too deep")
            }
            let (previous, start) = (entries.last?.path ?? .root, entries.count)
            var parent = file.parent
            while !parent.contains(previous) {
                entries.insert(
                    TreeEntry(path: parent, kind: .folder, mode: 0o755, modifiedNanoseconds: 0),
                    at: start)
                parent = parent.parent
            }
            entries.append(TreeEntry(path: file, kind: .file, mode: 0o644, modifiedNanoseconds: 0))
        }
        return entries
    }
}

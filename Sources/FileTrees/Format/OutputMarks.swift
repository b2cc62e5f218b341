package import Model

/// What an attempt's outputs cannot say about its inputs, since older releases know no further kind of entry.
///
/// It is stored as a second tree, with an empty file for each path below a folder of its kind.
package struct OutputMarks: Hashable, Sendable {
    /// The topmost of the inputs that are gone.
    package var deleted: Set<TreePath> = []
    /// The files, links and empty folders among the outputs that are as they were sent.
    package var unchanged: Set<TreePath> = []
    /// The other outputs whose content the task has not made: a parent's, or only the mode or time is new.
    ///
    /// They are results, but give way to what another chunk or rank has made.
    package var carried: Set<TreePath> = []

    private static let deletedFolder = TreePath(unchecked: Array("deleted".utf8))
    private static let unchangedFolder = TreePath(unchecked: Array("unchanged".utf8))
    private static let carriedFolder = TreePath(unchecked: Array("carried".utf8))

    /// Marks nothing.
    package init() {}

    /// Reads stored marks; folders of a later release are skipped.
    package init(_ tree: BlobDigest, from source: some BlobSource) throws {
        try TreeManifest(root: tree, from: source).forEachEntry(from: source) { entry in
            guard entry.kind == .file else { return }
            if let path = entry.path.relative(to: Self.deletedFolder) { deleted.insert(path) }
            if let path = entry.path.relative(to: Self.unchangedFolder) { unchanged.insert(path) }
            if let path = entry.path.relative(to: Self.carriedFolder) { carried.insert(path) }
        }
    }

    /// Whether there is nothing to store.
    package var isEmpty: Bool { deleted.isEmpty && unchanged.isEmpty && carried.isEmpty }

    /// Whether the task has made the content of one of its outputs.
    package func isMade(_ path: TreePath) -> Bool {
        !unchanged.contains(path) && !carried.contains(path)
    }

    /// The unchanged entries, and the folders that are among the outputs because of them.
    var unchangedWithFolders: Set<TreePath> {
        var paths: Set<TreePath> = []
        for var path in unchanged {
            while !path.isRoot, paths.insert(path).inserted { path = path.parent }
        }
        return paths
    }

    /// Stores the marks; equal ones give the same tree on every node.
    package func write(into sink: some BlobSink) throws -> FileTree {
        var listing = FileListing()
        let kinds = [
            (Self.deletedFolder, deleted), (Self.unchangedFolder, unchanged),
            (Self.carriedFolder, carried),
        ]
        for (folder, paths) in kinds {
            for path in paths.map({ folder.appending($0.bytes[...]) })
            where TreePath.isValid(path.bytes) {
                listing.items[path] = FileListing.Item(
                    entry: TreeEntry(path: path, kind: .file, mode: 0o644, modifiedNanoseconds: 0))
            }
        }
        return try listing.write(into: sink)
    }
}

extension TreePath {
    /// The rest of a path that lies below a folder other than the root.
    func relative(to folder: TreePath) -> TreePath? {
        guard folder.contains(self) else { return nil }
        return TreePath(valid: Array(bytes.dropFirst(folder.bytes.count + 1)))
    }
}

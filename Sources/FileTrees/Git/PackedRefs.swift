package import Model

/// Finds the branches that a task has moved, if `git gc` has since put them into `packed-refs`.
///
/// That file also changes when no branch does, so the commits are compared.
package struct PackedRefs {
    /// The files of the task's inputs that hold references.
    private var inputs: [TreePath: FileListing.Item] = [:]
    private var reader: ItemReader

    /// Finds the references in a task's inputs.
    package init(sentIn tree: BlobDigest, from source: some BlobSource) throws {
        var (found, extents): ([TreePath: FileListing.Item], [Extent]) = ([:], [])
        try TreeManifest(root: tree, from: source).forEachEntry(from: source) {
            extents.append($0)
        } entry: {
            if $0.path.isGitState || $0.path.isPackedRefs,
                $0.sizeBytes <= GitFolder.textSizeBytesMax
            {
                found[$0.path] = .init(entry: $0, extents: extents)
            }
            extents = []
        }
        (inputs, reader) = (found, ItemReader(source))
    }

    /// Whether the `packed-refs` at `path` below `top` gives a branch or the stash a new commit.
    package mutating func hasMoves(at path: TreePath, in top: String) throws -> Bool {
        let file = OutputFolder.parent(of: path, in: top)?.file.openFile(FileName(path.name))
        guard let text = file.flatMap(GitFolder.text(of:)) else { return true }
        let packed = Self.commits(in: try sent(path) ?? [], of: path.parent)
        return try Self.commits(in: text, of: path.parent).contains { name, commit in
            // A reference's own file outranks its line.
            guard !name.exists(in: top) else { return false }
            return try sent(name)?.prefix { $0 != .newline } ?? packed[name] != commit
        }
    }

    private mutating func sent(_ path: TreePath) throws -> [UInt8]? {
        guard let item = inputs[path] else { return nil }
        return try reader.content(of: item)
    }

    /// The commits of the branches and the stash, by the paths that their own files would have.
    static func commits(in text: [UInt8], of folder: TreePath) -> [TreePath: ArraySlice<UInt8>] {
        text.split(separator: .newline).reduce(into: [:]) { commits, line in
            let fields = line.split(separator: UInt8(ascii: " "))
            guard fields.count == 2, let name = TreePath(valid: folder.appending(fields[1]).bytes),
                name.isGitState
            else { return }
            commits[name] = fields[0]
        }
    }
}

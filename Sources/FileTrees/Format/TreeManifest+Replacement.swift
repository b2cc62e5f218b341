package import Model

extension TreeManifest {
    /// This tree's files and links that have a different version in one of the later `trees`.
    ///
    /// Only manifests are read: entries of equal size and mtime count as identical. If a database
    /// is replaced, so are its journals.
    package func files(
        replacedBy trees: [BlobDigest], sourceOf: (BlobDigest) throws -> any BlobSource
    ) throws -> Set<TreePath> {
        guard !trees.isEmpty else { return [] }
        var own: [TreePath: TreeEntry] = [:]
        try forEachEntry(from: try sourceOf(tree.digest)) {
            if $0.kind != .folder { own[$0.path] = $0 }
        }
        var replaced: Set<TreePath> = []
        for tree in trees where tree != self.tree.digest {
            let source = try sourceOf(tree)
            try TreeManifest(root: tree, from: source).forEachEntry(from: source) { entry in
                guard entry.kind != .folder, let earlier = own[entry.path], earlier != entry
                else { return }
                replaced.insert(entry.path)
            }
        }
        return replaced.union(own.keys.filter { $0.database.map(replaced.contains) == true })
    }
}

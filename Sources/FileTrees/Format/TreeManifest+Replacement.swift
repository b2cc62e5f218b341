package import Model

extension TreeManifest {
    /// The files and links of this tree of which one of some later trees has another version.
    ///
    /// It reads only pages. An entry with the same size and time is an input that both have kept.
    /// Journals go with their database.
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

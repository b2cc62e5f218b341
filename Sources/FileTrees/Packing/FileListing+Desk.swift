extension FileListing {
    /// Makes this listing of changes to `/work` say about some paths what another one says.
    ///
    /// That covers all below the paths, and their `CheckpointMarks`. Folders on the way to an entry
    /// that is taken come along, unless this listing has them.
    package mutating func take(_ paths: Set<TreePath>, from other: FileListing) {
        guard !paths.isEmpty else { return }
        func isTaken(_ path: TreePath) -> Bool {
            let marked = path.names.dropFirst(CheckpointMarks.folder.contains(path) ? 2 : 0)
            let subject = TreePath(unchecked: Array(marked.joined(separator: [.slash])))
            return sequence(first: subject, next: \.parent).prefix { !$0.isRoot }
                .contains(where: paths.contains)
        }
        items = items.filter { !isTaken($0.key) }
        for (path, item) in other.items where isTaken(path) {
            items[path] = item
            var parent = path.parent
            while !parent.isRoot, items[parent] == nil {
                items[parent] = other.items[parent]
                parent = parent.parent
            }
        }
    }
}

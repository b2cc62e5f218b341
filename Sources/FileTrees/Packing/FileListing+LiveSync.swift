extension FileListing {
    /// Replaces this listing's entries at and below `paths`, and their `CheckpointMarks`, with the
    /// entries from `other`.
    ///
    /// Missing parent folders are copied too.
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

    /// Marks the files whose last changes live sync missed because the program was interrupted.
    ///
    /// Each mark is an empty file among the `CheckpointMarks`. Only the first few files get one.
    package mutating func markUnfinished(_ paths: Set<TreePath>) {
        let top = CheckpointMarks.unfinishedFolder
        items = items.filter { !top.contains($0.key) }
        for path in paths.sorted().prefix(WorkRules.ignoredCountMax) {
            guard let mark = TreePath(valid: top.bytes + [.slash] + path.bytes) else { continue }
            items[mark] = Item(
                entry: TreeEntry(path: mark, kind: .file, mode: 0o644, modifiedNanoseconds: 0))
        }
    }
}

extension CheckpointMarks {
    fileprivate static let unfinishedFolder = folder.appending(ArraySlice("unfinished".utf8))

    /// The files that a tree marks as unfinished: live sync missed their last changes.
    package static func unfinished(in manifest: TreeManifest, from source: some BlobSource) throws
        -> PathTally
    {
        var tally = PathTally()
        try manifest.forEachEntry(from: source) { entry in
            guard entry.kind == .file, unfinishedFolder.contains(entry.path) else { return }
            let bytes = entry.path.bytes.dropFirst(unfinishedFolder.bytes.count + 1)
            tally.add(TreePath(unchecked: Array(bytes)))
        }
        return tally
    }
}

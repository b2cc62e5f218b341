import FileTrees
import Model

/// Finds the uploaded files that a parent task deleted under `--delete`, to hide them from its
/// dependents.
struct ParentDeletions {
    private struct Parent {
        let deleted: Set<TreePath>
        let path: TreePath
        let patterns: DownloadGlobs?
        /// The parent's submission time since 1970; newer files do not count as deleted.
        let milliseconds: Int64
    }

    private var parents: [Parent] = []

    init(_ imports: [ImportedFiles], _ blobs: BlobStore) throws {
        for imported in imports {
            guard let deletions = imported.deletions else { continue }
            let deleted = try deletions.marks.reduce(into: Set<TreePath>()) {
                $0.formUnion(try blobs.marks($1).deleted)
            }
            guard !deleted.isEmpty else { continue }
            parents.append(
                Parent(
                    deleted: deleted, path: try TreePath(imported.path),
                    patterns: deletions.patterns.isEmpty
                        ? nil : try DownloadGlobs(deletions.patterns),
                    milliseconds: deletions.isSubmitter
                        ? .max : Int64(imported.parent.value.high >> 16)))
        }
    }

    /// The paths in `tree` that parents deleted.
    ///
    /// Non-empty folders and the journals of surviving databases are not included.
    func paths(in tree: BlobDigest, _ blobs: BlobStore) throws -> Set<TreePath> {
        guard !parents.isEmpty else { return [] }
        var gone: Set<TreePath> = []
        let reader = try blobs.reader(of: tree)
        try TreeManifest(root: tree, from: reader).forEachEntry(from: reader) { entry in
            if covers(entry), entry.path.database.map(gone.contains) != false {
                gone.insert(entry.path)
                return
            }
            var above = entry.path.parent
            while gone.remove(above) != nil { above = above.parent }
        }
        return gone
    }

    private func covers(_ entry: TreeEntry) -> Bool {
        let isFolder = entry.kind == .folder
        return parents.contains { parent in
            parent.path.contains(entry.path)
                && (isFolder || entry.modifiedNanoseconds / 1_000_000 <= parent.milliseconds)
                && parent.patterns?.matches(entry.path, isFolder: isFolder) != false
                && sequence(first: entry.path) { $0.isRoot ? nil : $0.parent }.contains(
                    where: parent.deleted.contains)
        }
    }
}

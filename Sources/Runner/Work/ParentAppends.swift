import FileTrees
import Model

/// Adds up the lines that several parents, members or ranks have appended to one file.
struct ParentAppends {
    let blobs: BlobStore

    /// Writes each sum into `layers`, and returns their paths; `inputs` is the task's own upload.
    func unpack(_ imports: [ImportedFiles], above inputs: BlobDigest?, into layers: LayeredUnpacker)
        throws -> Set<TreePath>
    {
        guard imports.flatMap(\.parts).count > 1 else { return [] }
        let (versions, folders) = try list(imports)
        let shared = versions.filter { AppendedVersions.latest(of: $1.map(\.version)).count > 1 }
        guard !shared.isEmpty else { return [] }
        let sent = try inputs.map { try FileListing($0, from: blobs.reader(of: $0)) }
        let appended = AppendedVersions { try blobs.reader(of: $0) }
        var paths: Set<TreePath> = []
        for (path, found) in shared.sorted(by: { $0.key < $1.key }) {
            // A file that is newer than a parent may not be the one that the parent began with.
            let since = found.map(\.milliseconds).min() ?? 0
            let own = sent?.items[path].flatMap { item in
                item.entry.modifiedNanoseconds / 1_000_000 <= since
                    ? inputs.map { (item, $0) } : nil
            }
            guard let content = try appended.sum(of: found.map(\.version), sent: own),
                let newest = found.map(\.entry).max(by: {
                    $0.modifiedNanoseconds < $1.modifiedNanoseconds
                })
            else { continue }
            let above = sequence(first: path.parent, next: \.parent).prefix { !$0.isRoot }
            try layers.add(above.reversed().compactMap { folders[$0] } + [newest], content: content)
            paths.insert(path)
        }
        return paths
    }

    private struct Found {
        let entry: TreeEntry
        let version: AppendedVersions.Version
        /// The parent's submission time since 1970.
        let milliseconds: Int64
    }

    /// The files that the parents have written, and the folders among their outputs.
    private func list(_ imports: [ImportedFiles]) throws
        -> (versions: [TreePath: [Found]], folders: [TreePath: TreeEntry])
    {
        var (versions, folders) = ([TreePath: [Found]](), [TreePath: TreeEntry]())
        for imported in imports {
            let wanted = try TreePath(imported.path)
            for part in imported.parts {
                let reader = try blobs.reader(of: part.tree)
                let marks = try blobs.marks(part.marks)
                let replaced = try TreeManifest(root: part.tree, from: reader)
                    .files(replacedBy: part.replacedBy) { try blobs.reader(of: $0) }
                for (path, item) in try FileListing(part.tree, from: reader).items {
                    if item.entry.kind == .folder { folders[path] = item.entry }
                    guard item.entry.kind == .file, wanted.contains(path), marks.isMade(path),
                        !replaced.contains(path)
                    else { continue }
                    versions[path, default: []].append(
                        Found(
                            entry: item.entry, version: .init(item, in: part.tree, of: imported),
                            milliseconds: Int64(imported.parent.value.high >> 16)))
                }
            }
        }
        return (versions, folders)
    }
}

extension BlobStore {
    /// Reads stored output marks; without a tree, none are set.
    func marks(_ tree: BlobDigest?) throws -> OutputMarks {
        try tree.map { try OutputMarks($0, from: reader(of: $0)) } ?? OutputMarks()
    }
}

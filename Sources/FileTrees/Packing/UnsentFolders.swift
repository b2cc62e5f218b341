/// Finds the folders that ignore rules keep out of an upload, and that may hold a program's data.
package enum UnsentFolders {
    /// How many levels below the top are searched.
    private static let depthMax = 3

    /// The folders below `top` of which the sources send nothing but hidden files, in order.
    ///
    /// Folders that are hidden, empty or only work where they were made do not count.
    package static func below(_ top: String, sentBy sources: [PackSource]) throws -> [TreePath] {
        var sent: Set<TreePath> = []
        var filled: Set<TreePath> = []
        var folders = [TreePath.root]
        var options = PackOptions()
        options.filter = { path, status in
            guard path.name.first != .dot else { return .skip }
            sent.insert(path)
            filled.insert(path.parent)
            guard status.kind == .folder, path.names.count <= depthMax else { return .skip }
            folders.append(path)
            return .include
        }
        _ = try TreePacker.measure(sources, options: options)
        let candidates = folders.flatMap { folder in
            folder.isRoot || filled.contains(folder)
                ? visibleEntries(of: folder, in: top).filter { !sent.contains($0) } : [folder]
        }
        return candidates.sorted().filter {
            !visibleEntries(of: $0, in: top).isEmpty && !isGenerated($0, in: top)
        }
    }

    private static func visibleEntries(of path: TreePath, in top: String) -> [TreePath] {
        let name = FileName(top.utf8 + [.slash] + path.bytes)
        guard let folder = OpenFile.workingDirectory.openFolder(name, follows: true),
            var listing = FolderListing(folder, countMax: Int(TreeLimits.entryCountMax))
        else { return [] }
        var entries: [TreePath] = []
        while let name = listing.next() {
            if name.first != .dot, !name.elementsEqual(LocalOnlyFolder.bytecodeName) {
                entries.append(path.appending(name))
            }
        }
        return entries
    }

    private static func isGenerated(_ path: TreePath, in top: String) -> Bool {
        path.description.hasSuffix(".egg-info")
            || LocalOnlyFolder(at: top.utf8 + [.slash] + path.bytes, origins: FileOrigins()) != nil
    }
}

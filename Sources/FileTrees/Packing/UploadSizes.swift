/// An upload's size, broken down by top-level entry; computed without reading any file.
package struct UploadSizes: Sendable {
    /// The entry count and size that the packed tree would have.
    package let total: TreeProgress
    /// For each top-level file or folder, the total size of its files that are not in the upload
    /// cache; largest first.
    package let parts: [(path: TreePath, sizeBytes: UInt64)]
    /// The symlinks whose targets are outside the tree; collected only if `PackOptions` requests
    /// it.
    package let looseLinks: [LooseLink]

    /// Walks the sources; throws on clashes and exceeded limits.
    package init(of sources: [PackSource], options: PackOptions = PackOptions()) throws {
        let walk = try SelectedWalk(sources, options: options)
        let cache = options.cache.map { StampReader(path: $0.path) }
        var links = options.auditsLinks ? LinkAudit(rootPaths: options.rootPaths) : nil
        var parts: [(path: TreePath, sizeBytes: UInt64)] = []
        try walk.run { item in
            guard let kind = item.status.kind else { return }
            if parts.last?.path.contains(item.path) != true { parts.append((item.path, 0)) }
            if kind == .file, cache?.stamp(of: item.path)?.status != item.status {
                parts[parts.count - 1].sizeBytes += item.status.sizeBytes
            }
            let target = kind == .link ? item.folder.linkTarget(of: item.name) : nil
            links?.add(
                TreeEntry(
                    path: item.path, kind: kind, mode: 0, modifiedNanoseconds: 0,
                    linkTarget: target ?? []),
                from: item)
        }
        (total, looseLinks) = (walk.total, links?.looseLinks ?? [])
        self.parts = parts.sorted { $0.sizeBytes > $1.sizeBytes }
    }
}

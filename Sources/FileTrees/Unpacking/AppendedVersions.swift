package import Model

/// The versions that earlier tasks have left of one file, and their sum if each has only appended lines.
package struct AppendedVersions {
    /// The file as one task, chunk or rank has left it.
    package struct Version {
        let item: FileListing.Item
        let tree: BlobDigest
        let task: TaskID
        let ancestors: [TaskID]
        let isOfRank: Bool

        /// Describes a file in one of the trees of `parent`.
        package init(_ item: FileListing.Item, in tree: BlobDigest, of parent: ImportedFiles) {
            (self.item, self.tree, task) = (item, tree, parent.parent)
            (ancestors, isOfRank) = (parent.ancestors ?? [], parent.hasRanks)
        }
    }

    private let open: (BlobDigest) throws -> any BlobSource

    /// Reads the files' content from the sources that `open` gives for their trees.
    package init(open: @escaping (BlobDigest) throws -> any BlobSource) { self.open = open }

    /// The versions that no later step has replaced.
    package static func latest(of versions: [Version]) -> [Version] {
        let earlier = Set(versions.flatMap(\.ancestors))
        return versions.filter { !earlier.contains($0.task) }
    }

    /// The sent file with all ends in order; `nil` if the versions do not add up.
    package func sum(of versions: [Version], sent: (item: FileListing.Item, tree: BlobDigest)?)
        throws -> [UInt8]?
    {
        guard !versions.isEmpty else {
            return try sent.flatMap { try lines(of: $0.item, in: $0.tree) }
        }
        let latest = Self.latest(of: versions)
        if latest.count == 1 { return try lines(of: latest[0].item, in: latest[0].tree) }
        let tasks = Set(latest.map(\.task))
        guard !tasks.isEmpty,
            let start = try sum(of: versions.filter { !tasks.contains($0.task) }, sent: sent)
        else { return nil }
        var (whole, rankEnds) = (start, [TaskID: Set<[UInt8]>]())
        for version in latest {
            guard let own = try lines(of: version.item, in: version.tree), own.starts(with: start),
                whole.count + own.count - start.count <= AppendedEnds.sizeBytesMax
            else { return nil }
            let end = Array(own.dropFirst(start.count))
            if !version.isOfRank || rankEnds[version.task, default: []].insert(end).inserted {
                whole += end
            }
        }
        return whole
    }

    /// A file's content, if it is whole lines of text.
    private func lines(of item: FileListing.Item, in tree: BlobDigest) throws -> [UInt8]? {
        guard item.entry.kind == .file, item.entry.sizeBytes <= AppendedEnds.sizeBytesMax else {
            return nil
        }
        var reader = ItemReader(try open(tree))
        let content = try reader.content(of: item)
        return content.last == .newline && !content.contains(0) ? content : nil
    }
}

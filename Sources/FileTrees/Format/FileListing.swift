package import Model

/// A tree's entries in memory, from which new trees can be assembled without reading file data.
package struct FileListing {
    /// An entry, and where its content is stored.
    package struct Item: Hashable, Sendable {
        /// The entry; its path is ignored on writing, in favour of its key in `items`.
        package var entry: TreeEntry
        var extents: [Extent] = []
    }

    /// The entries by path.
    package var items: [TreePath: Item] = [:]

    package init() {}

    /// Lists a stored tree; reads only its pages.
    package init(_ tree: BlobDigest, from source: some BlobSource) throws {
        var extents: [Extent] = []
        try TreeManifest(root: tree, from: source).forEachEntry(from: source) {
            extents.append($0)
        } entry: {
            items[$0.path] = Item(entry: $0, extents: extents)
            extents = []
        }
    }

    /// Whether the listing has a file or a link.
    package var hasFiles: Bool { items.values.contains { $0.entry.kind != .folder } }

    /// Stores a file's content, and lists the file.
    package mutating func add(_ content: [UInt8], at path: TreePath, into sink: some BlobSink)
        throws
    {
        let outlet = BlobOutlet(sink)
        defer { outlet.abandon() }
        var item = Item(
            entry: TreeEntry(path: path, kind: .file, mode: 0o644, modifiedNanoseconds: 0))
        item.entry.sizeBytes = UInt64(content.count)
        for start in stride(from: 0, to: content.count, by: TreeLimits.contentSizeBytesMax) {
            let piece = Array(content[start...].prefix(TreeLimits.contentSizeBytesMax))
            let (blob, count) = (try outlet.put(piece), piece.count)
            item.extents.append(Extent(blob: blob, blobSizeBytes: count, offset: 0, length: count))
        }
        try outlet.finish()
        items[path] = item
    }

    /// Writes the listing as a tree's manifest; the sink must already have the files' data.
    ///
    /// Missing parent folders are added, and entries below a file or link are omitted.
    package func write(into sink: some BlobSink) throws -> FileTree {
        let outlet = BlobOutlet(sink)
        defer { outlet.abandon() }
        var manifest = ManifestWriter(outlet: outlet)
        var folders: Set<TreePath> = [.root]
        for (path, item) in items.sorted(by: { $0.key < $1.key }) {
            let missing = sequence(first: path.parent, next: \.parent).prefix {
                !folders.contains($0)
            }.reversed()
            guard missing.allSatisfy({ items[$0] == nil }) else { continue }
            for parent in missing {
                let time = item.entry.modifiedNanoseconds
                let entry = TreeEntry(
                    path: parent, kind: .folder, mode: 0o755, modifiedNanoseconds: time)
                try manifest.append(.entry(entry))
                folders.insert(parent)
            }
            var entry = item.entry
            entry.path = path
            if entry.kind == .folder { folders.insert(path) }
            try manifest.append(.entry(entry))
            for extent in item.extents { try manifest.append(.extent(extent)) }
        }
        let tree = try manifest.finish()
        try outlet.finish()
        return tree
    }
}

/// Reads whole files of a listing; a pack that adjacent files share is decoded once.
struct ItemReader {
    private let source: any BlobSource
    private let codec = BlobCodec()
    private var latest: (blob: BlobDigest, content: ArraySlice<UInt8>)?

    init(_ source: any BlobSource) {
        self.source = source
    }

    mutating func content(of item: FileListing.Item) throws -> [UInt8] {
        var bytes: [UInt8] = []
        for extent in item.extents {
            if latest?.blob != extent.blob {
                source.expect([extent.blob])
                latest = (extent.blob, try codec.decode(source.verifiedBlob(extent.blob)))
            }
            guard let content = latest?.content, content.count == extent.blobSizeBytes else {
                throw FileTreeError.damaged("blob \(extent.blob.short) has another size")
            }
            bytes += content.dropFirst(extent.offset).prefix(extent.length)
        }
        return bytes
    }

    /// A digest of a file's content that does not depend on how it was packed.
    mutating func identity(of item: FileListing.Item) throws -> BlobDigest {
        guard item.entry.sizeBytes > TreeBuilder.packedSizeBytesMax else {
            return Self.identity(
                ofSmall: item.entry.kind, try content(of: item) + item.entry.linkTarget)
        }
        return BlobDigest(hashing: item.extents.flatMap(\.blob.bytes))
    }

    static func identity(ofSmall kind: TreeEntryKind, _ content: [UInt8]) -> BlobDigest {
        BlobDigest(hashing: [kind.rawValue] + content)
    }
}

package import Model

/// The root of a tree: its entry count and total size, and the pages that list its entries.
///
/// The root blob holds the magic `MTR`, a version, those two totals and the pages' digests.
package struct TreeManifest: Sendable {
    /// The root's digest and stated totals, which every full read verifies.
    package let tree: FileTree
    /// The digests of the manifest's pages, in order.
    package let pages: [BlobDigest]

    private static let mark = Array("MTR".utf8)
    private static let version: UInt8 = 1

    /// Fetches a tree's root blob, and decodes the manifest from it.
    package init(root: BlobDigest, from source: some BlobSource) throws {
        source.expect([root])
        try self.init(content: BlobCodec().decode(source.verifiedBlob(root)), digest: root)
    }

    /// Decodes a manifest from the stored bytes of its root blob.
    package init(rootBlob: [UInt8]) throws(FileTreeError) {
        try self.init(content: BlobCodec().decode(rootBlob), digest: BlobDigest(hashing: rootBlob))
    }

    init(content: ArraySlice<UInt8>, digest: BlobDigest) throws(FileTreeError) {
        guard content.starts(with: Self.mark) else { throw .damaged("its root is not a manifest") }
        guard content.dropFirst(Self.mark.count).first == Self.version else {
            throw FileTreeError(.damaged, "the file tree has an unknown format; upgrade Magpie")
        }
        var reader = ByteReader(content.dropFirst(Self.mark.count + 1))
        do throws(CodecError) {
            tree = FileTree(
                digest: digest, sizeBytes: try reader.varint(max: TreeLimits.dataSizeBytesMax),
                entryCount: try reader.varint(max: TreeLimits.dataEntryCountMax))
            pages = try reader.list(max: TreeLimits.pageCountMax, BlobDigest.init(from:))
            try reader.end()
        } catch {
            throw .damaged("its root is malformed or exceeds the limits of a tree")
        }
    }

    static func content(pages: [BlobDigest], sizeBytes: UInt64, entryCount: UInt64) -> [UInt8] {
        var writer = ByteWriter()
        writer.raw(mark)
        writer.byte(version)
        writer.varint(sizeBytes)
        writer.varint(entryCount)
        writer.list(pages) { $1.encode(into: &$0) }
        return writer.bytes
    }

    /// The data blobs that a manifest page refers to, each once.
    package static func dataBlobs(inPage stored: [UInt8]) throws(FileTreeError) -> [BlobDigest] {
        var seen: Set<BlobDigest> = []
        var blobs: [BlobDigest] = []
        for case .extent(let extent) in try ManifestPage.records(inBlob: stored, codec: BlobCodec())
        where extent.blob != blobs.last && seen.insert(extent.blob).inserted {
            blobs.append(extent.blob)
        }
        return blobs
    }

    /// Lists the data blobs from the manifest alone; a blob used by several pages is repeated.
    package func forEachDataBlob(
        from source: some BlobSource, _ body: (BlobDigest) throws -> Void
    ) throws {
        try forEachSummary(from: source) { for blob in $0.blobs { try body(blob.digest) } }
    }

    /// Lists the entries in order, reading only pages.
    package func forEachEntry(
        from source: some BlobSource, _ body: (TreeEntry) throws -> Void
    ) throws {
        try forEachEntry(from: source, extent: { _ in }, entry: body)
    }

    /// Lists the entries in order, visiting each file's extents before the file.
    func forEachEntry(
        from source: some BlobSource, extent visit: (Extent) -> Void,
        entry body: (TreeEntry) throws -> Void
    ) throws {
        var reader = TreeReader(self, source: source)
        var current: TreeEntry?
        source.expect(pages)
        for page in pages {
            for record in try reader.records(inPage: page) {
                switch record {
                case .entry(let entry):
                    try current.map(body)
                    current = entry
                case .extent(let extent):
                    visit(extent)
                    current?.sizeBytes += UInt64(extent.length)
                }
            }
        }
        try reader.finish()
        try current.map(body)
    }

    /// Checks the paths, order and totals of all entries, reading only pages.
    package func validate(from source: some BlobSource) throws {
        var validator = ManifestValidator(sizeBytes: tree.sizeBytes, entryCount: tree.entryCount)
        try forEachSummary(from: source) { try validator.check($0) }
        try validator.finish()
    }

    /// The data blobs that `readFile` asks for, in order.
    package func blobs(ofFile path: TreePath, from source: some BlobSource) throws -> [BlobDigest] {
        var reader = TreeReader(self, source: source)
        return try reader.blobsToFetch { $0.path == path }
    }

    /// Streams a file to `body` from an offset until `body` returns `false`; the result is whether
    /// the file exists.
    @discardableResult
    package func readFile(
        _ path: TreePath, offset: UInt64 = 0, from source: some BlobSource,
        _ body: (ArraySlice<UInt8>) throws -> Bool
    ) throws -> Bool {
        var isFound = false
        var reader = TreeReader(self, source: source)
        try reader.read(skippingBytes: offset) { entry in
            entry.path == path && entry.kind == .file
        } body: { piece in
            isFound = true
            guard case .content(let bytes, _) = piece else { return true }
            return try body(bytes)
        }
        return isFound
    }
}

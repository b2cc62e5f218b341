import Model

/// Reads a tree's entries and content in order, with bounded memory.
///
/// Manifest pages are read in batches. For each batch, the reader first simulates its blob cache,
/// to tell the source which blobs to prefetch.
struct TreeReader {
    /// An item that `read` yields; a file's content follows its entry.
    enum Piece {
        case entry(TreeEntry)
        case content(ArraySlice<UInt8>, Extent)
    }

    private let pages: [BlobDigest]
    private let source: any BlobSource
    private let codec = BlobCodec()
    private var validator: ManifestValidator?
    private var planned = RecentBlobs<Void>()
    private var recent = RecentBlobs<ArraySlice<UInt8>>()
    private var isSelected = false
    private var bytesToSkip: UInt64 = 0
    /// Cursors over the data already on disk: one to plan the prefetch, one for the actual read.
    private var plannedLocal, local: LocalContent?
    /// The record positions, in this batch, of the extents that are available locally.
    private var localPositions: Set<Int> = []

    /// Pages per batch (about 25,000 entries); each batch costs a remote source a round trip.
    private static let batchPageCount = 128

    init(_ manifest: TreeManifest, source: any BlobSource, local: LocalContent? = nil) {
        (plannedLocal, self.local) = (local, local)
        pages = manifest.pages
        self.source = source
        validator = ManifestValidator(
            sizeBytes: manifest.tree.sizeBytes, entryCount: manifest.tree.entryCount)
    }

    /// Reads only the manifest pages that a `TreeDelta` selected and has already validated.
    init(_ delta: TreeDelta, source: any BlobSource) {
        (pages, self.source) = (delta.pages, source)
    }

    /// Yields the selected entries and their content until `body` returns `false`.
    mutating func read(
        skippingBytes offset: UInt64 = 0, selecting select: (TreeEntry) -> Bool,
        body: (Piece) throws -> Bool
    ) throws {
        bytesToSkip = offset
        var rest = pages[...]
        source.expect(Array(rest.prefix(Self.batchPageCount)))
        while !rest.isEmpty {
            var selected: [ManifestRecord] = []
            for page in rest.prefix(Self.batchPageCount) {
                selected += try records(inPage: page).compactMap { kept($0, select) }
            }
            rest = rest.dropFirst(Self.batchPageCount)
            if rest.isEmpty { try finish() }
            source.expect(try blobsToFetch(for: selected) + rest.prefix(Self.batchPageCount))
            for (position, record) in selected.enumerated() {
                guard try body(piece(for: record, isLocal: localPositions.contains(position)))
                else { return }
            }
        }
        try finish()
    }

    /// The data blobs that `read` would fetch, in order.
    mutating func blobsToFetch(selecting select: (TreeEntry) -> Bool) throws -> [BlobDigest] {
        source.expect(pages)
        return try pages.flatMap {
            try blobsToFetch(for: records(inPage: $0).compactMap { kept($0, select) })
        }
    }

    /// Fetches and checks the next manifest page; the caller has already asked to prefetch it.
    mutating func records(inPage page: BlobDigest) throws -> [ManifestRecord] {
        let records = try ManifestPage.records(inBlob: source.verifiedBlob(page), codec: codec)
        for record in records { try validator?.check(record) }
        return records
    }

    /// Validates the tree's entry count and total size after the last manifest page.
    func finish() throws {
        try validator?.finish()
    }

    private mutating func kept(
        _ record: ManifestRecord, _ select: (TreeEntry) -> Bool
    ) -> ManifestRecord? {
        switch record {
        case .entry(let entry):
            isSelected = select(entry)
            return isSelected ? record : nil
        case .extent(var extent):
            guard isSelected else { return nil }
            let skipped = Int(min(bytesToSkip, UInt64(extent.length)))
            bytesToSkip -= UInt64(skipped)
            extent.offset += skipped
            extent.length -= skipped
            return extent.length > 0 ? .extent(extent) : nil
        }
    }

    private mutating func blobsToFetch(for records: [ManifestRecord]) throws -> [BlobDigest] {
        var blobs: [BlobDigest] = []
        localPositions = []
        for (position, record) in records.enumerated() {
            switch record {
            case .entry(let entry): plannedLocal?.begin(entry)
            case .extent(let extent) where try plannedLocal?.read(extent) != nil:
                localPositions.insert(position)
            case .extent(let extent): planned.value(for: extent) { blobs.append(extent.blob) }
            }
        }
        return blobs
    }

    private mutating func piece(for record: ManifestRecord, isLocal: Bool) throws -> Piece {
        switch record {
        case .entry(let entry):
            local?.begin(entry)
            return .entry(entry)
        case .extent(let extent):
            if let bytes = try local?.read(extent, if: isLocal) { return .content(bytes, extent) }
            let content = try recent.value(for: extent) { [codec, source] in
                try codec.decode(source.verifiedBlob(extent.blob))
            }
            guard content.count == extent.blobSizeBytes else {
                throw FileTreeError.damaged("blob \(extent.blob.short) has the wrong size")
            }
            let bytes = content.dropFirst(extent.offset).prefix(extent.length)
            local?.note(bytes, as: extent)
            return .content(bytes, extent)
        }
    }
}

/// An LRU cache of blobs; eviction depends only on the sequence of extents, so the prefetch plan
/// can predict the reader's cache.
private struct RecentBlobs<Value> {
    private var slots: [(extent: Extent, value: Value)] = []

    private static var sizeBytesMax: Int { 16 << 20 }
    private static var countMax: Int { 256 }

    mutating func value(for extent: Extent, load: () throws -> Value) rethrows -> Value {
        if let index = slots.lastIndex(where: { $0.extent.blob == extent.blob }) {
            if index != slots.count - 1 { slots.append(slots.remove(at: index)) }
            return slots[slots.count - 1].value
        }
        // Evict a large file's blob first: if it is needed again at all, then right away, as in a
        // long run of zeros.
        if slots.last?.extent.isWholeBlob == true { slots.removeLast() }
        var sizeBytes = slots.reduce(extent.blobSizeBytes) { $0 + $1.extent.blobSizeBytes }
        while sizeBytes > Self.sizeBytesMax || slots.count >= Self.countMax {
            sizeBytes -= slots.removeFirst().extent.blobSizeBytes
        }
        let value = try load()
        slots.append((extent, value))
        return value
    }
}

import Model

/// Gathers small files into packs, and passes entries and extents on to the manifest and the cache.
///
/// An extent names its blob by digest, so records wait here until the open pack is sealed.
final class TreeBuilder {
    private enum Waiting {
        case entry(TreeEntry, stamp: Stamp?, isReusable: Bool)
        case extent(Extent)
        case packed(Range<Int>)
    }

    private let outlet, pages: BlobOutlet
    private var manifest: ManifestWriter
    private let cache: StampWriter?
    private var stamp: (value: Stamp, isReusable: Bool)?
    private var pack: [UInt8] = []
    private var waiting: [Waiting] = []

    /// The largest file that goes into a pack; larger files get blobs of their own.
    static let packedSizeBytesMax = 256 << 10
    /// The minimum size of a pack; the average pack is twice as large.
    private static let packSizeBytesMin = 512 << 10
    private static let waitingCountMax = 16_384

    /// Makes a builder; the manifest goes to `pages`, or by default to `outlet`.
    init(outlet: BlobOutlet, pages: BlobOutlet? = nil, cache: UploadCache?) {
        (self.outlet, self.pages) = (outlet, pages ?? outlet)
        manifest = ManifestWriter(outlet: self.pages)
        self.cache = cache.map { StampWriter(path: $0.path, draft: $0.draft) }
    }

    /// Adds an entry and caches its `status`; its extents are cached only if `isReusable`.
    func add(
        _ entry: TreeEntry, status: FileStatus? = nil, isReusable: Bool = false,
        isIgnored: Bool = false
    ) throws {
        let stamp = status.map { Stamp(path: entry.path, status: $0, isIgnored: isIgnored) }
        guard !pack.isEmpty else { return try emit(entry, stamp, isReusable: isReusable) }
        try enqueue(.entry(entry, stamp: stamp, isReusable: isReusable))
    }

    /// Adds an already stored extent to the latest file.
    func add(_ extent: Extent) throws {
        if pack.isEmpty { try emit(extent) } else { try enqueue(.extent(extent)) }
    }

    /// Stores the next piece of the most recently added file as a separate blob.
    func addBlob(_ content: UnsafeRawBufferPointer) throws {
        let digest = try outlet.put(content)
        try add(
            Extent(blob: digest, blobSizeBytes: content.count, offset: 0, length: content.count))
    }

    /// Appends the content of the most recently added file to the pack that is being filled.
    func addToPack(_ content: UnsafeRawBufferPointer, path: TreePath) throws {
        waiting.append(.packed(pack.count..<pack.count + content.count))
        pack.append(contentsOf: content)
        // A hash of the path decides whether the pack ends here, with a probability proportional to
        // the file's size, so every upload ends its packs at the same files.
        let endsPack = Int(path.stableHash >> 8) % Self.packSizeBytesMin < content.count
        let isFull = pack.count > TreeLimits.contentSizeBytesMax - Self.packedSizeBytesMax
        if isFull || (endsPack && pack.count >= Self.packSizeBytesMin) { try seal() }
    }

    /// Stores the remaining blobs and the tree's root, waits until the `BlobSink` has accepted
    /// them, and saves the new upload cache.
    func finish() throws -> FileTree {
        try seal()
        let tree = try manifest.finish()
        for used in [outlet, pages] { try used.finish() }
        if let stamp { cache?.append(stamp.value) }
        try? cache?.commit()
        return tree
    }

    private func enqueue(_ record: Waiting) throws {
        waiting.append(record)
        if waiting.count >= Self.waitingCountMax { try seal() }
    }

    private func seal() throws {
        let digest = pack.isEmpty ? nil : try outlet.put(pack)
        for record in waiting {
            switch record {
            case .entry(let entry, let next, let isReusable):
                try emit(entry, next, isReusable: isReusable)
            case .extent(let extent):
                try emit(extent)
            case .packed(let range):
                guard let digest else { preconditionFailure("an empty pack has content") }
                try emit(
                    Extent(
                        blob: digest, blobSizeBytes: pack.count, offset: range.lowerBound,
                        length: range.count))
            }
        }
        waiting.removeAll(keepingCapacity: true)
        pack.removeAll(keepingCapacity: true)
    }

    private func emit(_ entry: TreeEntry, _ next: Stamp?, isReusable: Bool) throws {
        try manifest.append(.entry(entry))
        guard let cache else { return }
        if let stamp { cache.append(stamp.value) }
        stamp = next.map { ($0, isReusable) }
    }

    private func emit(_ extent: Extent) throws {
        try manifest.append(.extent(extent))
        if stamp?.isReusable == true { stamp?.value.add(extent) }
    }
}

import Model

/// Turns local files into the blobs of a tree.
package enum TreePacker {
    /// Packs the sources into a sink, and returns once the sink has taken the root.
    ///
    /// Sockets, FIFOs and devices are left out, hard links become copies, and set-ID bits are dropped.
    package static func pack(
        _ sources: [PackSource], into sink: some BlobSink, options: PackOptions = PackOptions()
    ) throws -> PackResult {
        let walk = try SelectedWalk(sources, options: options)
        let outlet = BlobOutlet(sink)
        defer { outlet.abandon() }
        let builder = TreeBuilder(outlet: outlet, cache: options.cache)
        let packer = EntryPacker(builder: builder, options: options)
        try walk.run(packer.add)
        return PackResult(
            tree: try builder.finish(), skipped: walk.skipped, skippedCount: walk.skippedCount,
            reusedSizeBytes: packer.reusedSizeBytes)
    }

    /// The totals that `pack` would reach, without reading any file; also finds clashes and limits.
    package static func measure(
        _ sources: [PackSource], options: PackOptions = PackOptions()
    ) throws -> TreeProgress {
        let walk = try SelectedWalk(sources, options: options)
        try walk.run { _ in }
        return walk.total
    }
}

/// Reads each entry of a walk, or takes it from the cache.
private final class EntryPacker {
    private(set) var reusedSizeBytes: UInt64 = 0

    private let builder: TreeBuilder
    private let splitter = FileSplitter()
    private let cache: StampReader?
    private let presentBlobs: Set<BlobDigest>
    private var latestPresent: BlobDigest?
    private let isUntrusted: Bool
    private var meter: ProgressMeter

    init(builder: TreeBuilder, options: PackOptions) {
        self.builder = builder
        cache =
            options.presentBlobs.isEmpty ? nil : options.cache.map { StampReader(path: $0.path) }
        presentBlobs = options.presentBlobs
        isUntrusted = options.isUntrusted
        meter = ProgressMeter(report: options.progress, isCanceled: options.isCanceled)
    }

    func add(_ item: WalkItem) throws {
        guard let kind = item.status.kind else { return }
        var entry = TreeEntry(
            path: item.path, kind: kind, mode: item.status.mode,
            modifiedNanoseconds: item.status.modifiedNanoseconds)
        switch kind {
        case .folder:
            try builder.add(entry)
        case .link:
            guard let target = item.folder.linkTarget(of: item.name) else {
                return try item.tolerateChange(isUntrusted)
            }
            entry.linkTarget = target
            try builder.add(entry, status: item.status)
        case .file:
            if try !reuse(item, as: entry) { try read(item, as: entry) }
        }
        try meter.add(entries: 1)
    }

    private func reuse(_ item: WalkItem, as entry: TreeEntry) throws -> Bool {
        guard let stamp = cache?.stamp(of: item.path), stamp.status == item.status,
            stamp.isComplete, stamp.extents.allSatisfy(isPresent)
        else { return false }
        try builder.add(entry, status: item.status, isReusable: true)
        for extent in stamp.extents { try builder.add(extent) }
        reusedSizeBytes += item.status.sizeBytes
        try meter.add(bytes: Int(item.status.sizeBytes))
        return true
    }

    private func isPresent(_ extent: Extent) -> Bool {
        guard extent.blob == latestPresent || presentBlobs.contains(extent.blob) else {
            return false
        }
        latestPresent = extent.blob
        return true
    }

    /// Reads no more than the walk saw, so that a growing file ends and the limits hold.
    private func read(_ item: WalkItem, as entry: TreeEntry) throws {
        guard let file = item.folder.openFile(item.name, follows: item.follows) else {
            return try item.tolerateChange(isUntrusted)
        }
        guard file.status?.kind == .file else {
            if isUntrusted { return }
            throw FileTreeError.changed(item.localPath)
        }
        // An edit in the tick of the last one would leave the status as it is (Git's "racily clean").
        let isReusable = FileClock.hasPassed(item.status.changedNanoseconds)
        try builder.add(entry, status: item.status, isReusable: isReusable)
        let sizeBytes = item.status.sizeBytes
        let readBytes = try splitter.split(file, sizeBytes: sizeBytes, path: item.localPath) {
            if sizeBytes <= TreeBuilder.packedSizeBytesMax {
                try builder.addToPack($0, path: item.path)
            } else {
                try builder.addBlob($0)
            }
            try meter.add(bytes: $0.count)
        }
        guard isUntrusted || (readBytes == sizeBytes && file.status == item.status) else {
            throw FileTreeError.changed(item.localPath)
        }
    }
}

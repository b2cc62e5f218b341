import Glibc
import Model

/// Turns local files into the blobs of a tree.
package enum TreePacker {
    /// Packs the sources into blobs, and returns once `sink` has accepted the tree's root blob.
    ///
    /// Sockets, FIFOs and devices are left out, hard links become copies, and set-ID bits are
    /// dropped.
    package static func pack(
        _ sources: [PackSource], into sink: some BlobSink, options: PackOptions = PackOptions()
    ) throws -> PackResult {
        var marks = try options.marks.entries()[...]
        var options = options
        options.entryCountMax -= min(options.entryCountMax, UInt64(marks.count))
        let walk = try SelectedWalk(sources, options: options)
        let pages = BlobOutlet(sink)
        let outlet = options.contentSink.map { BlobOutlet($0) } ?? pages
        defer { for used in [outlet, pages] { used.abandon() } }
        let builder = TreeBuilder(outlet: outlet, pages: pages, cache: options.cache)
        let packer = EntryPacker(builder: builder, outlet: outlet, options: options)
        try walk.run { item in
            while let mark = marks.first, mark.path < item.path {
                try builder.add(marks.removeFirst())
            }
            try packer.add(item)
        }
        for mark in marks { try builder.add(mark) }
        return PackResult(
            tree: try builder.finish(), skipped: walk.skipped, skippedCount: walk.skippedCount,
            vanished: packer.vanished, vanishedCount: packer.vanishedCount,
            unsteady: packer.unsteady,
            looseLinks: packer.links?.looseLinks ?? [], reusedSizeBytes: packer.reusedSizeBytes,
            hasPartialPack: packer.coverage?.hasGaps == true)
    }

    /// The entry count and size that `pack` would produce, computed without reading any file.
    ///
    /// It throws if paths clash or a limit is exceeded.
    package static func measure(
        _ sources: [PackSource], options: PackOptions = PackOptions()
    ) throws -> TreeProgress {
        let walk = try SelectedWalk(sources, options: options)
        try walk.run { _ in }
        return walk.total
    }

    /// Lists the files and links that `pack` would include, without reading any.
    package static func forEachFile(
        of sources: [PackSource], options: PackOptions, _ body: (TreePath) -> Void
    ) throws {
        try SelectedWalk(sources, options: options).run {
            if $0.status.kind != .folder { body($0.path) }
        }
    }
}

/// Packs each entry that a folder walk finds, by reading it or by reusing its extents from the
/// upload cache.
private final class EntryPacker {
    private(set) var reusedSizeBytes: UInt64 = 0
    private(set) var vanished: [TreePath] = []
    private(set) var vanishedCount = 0
    private(set) var unsteady = PathTally()
    private(set) var links: LinkAudit?
    private(set) var coverage: PackCoverage?

    private let builder: TreeBuilder
    private let outlet: BlobOutlet
    private let splitter = FileSplitter()
    private let cache: StampReader?
    private let presentBlobs: BlobSet
    private let uncachedPaths: Set<TreePath>
    private var latestPresent: BlobDigest?
    private var growth: FileGrowth?
    private let isUntrusted: Bool
    private let folderNanoseconds: Int64?
    private let willRead: (UInt64) -> Void
    private var meter: ProgressMeter

    private static let vanishedCountMax = 20

    init(builder: TreeBuilder, outlet: BlobOutlet, options: PackOptions) {
        self.builder = builder
        self.outlet = outlet
        links = options.auditsLinks ? LinkAudit(rootPaths: options.rootPaths) : nil
        cache =
            options.presentBlobs.isEmpty ? nil : options.cache.map { StampReader(path: $0.path) }
        presentBlobs = options.presentBlobs
        coverage = options.auditsPacks ? PackCoverage() : nil
        uncachedPaths = options.uncachedPaths
        growth = options.growthSource.map(FileGrowth.init)
        (isUntrusted, willRead) = (options.isUntrusted, options.willRead)
        folderNanoseconds = options.folderNanoseconds
        meter = ProgressMeter(report: options.progress, isCanceled: options.isCanceled)
    }

    func add(_ item: WalkItem) throws {
        guard let kind = item.status.kind else { return }
        var entry = TreeEntry(
            path: item.path, kind: kind, mode: item.status.mode,
            modifiedNanoseconds: item.status.modifiedNanoseconds)
        switch kind {
        case .folder:
            entry.modifiedNanoseconds = folderNanoseconds ?? entry.modifiedNanoseconds
            try builder.add(entry)
        case .link:
            guard let target = item.folder.linkTarget(of: item.name) else {
                return try skip(item)
            }
            entry.linkTarget = item.source.linkTarget.map { Array($0.utf8) } ?? target
            try builder.add(entry, status: item.status, isIgnored: item.isIgnored)
        case .file:
            let stamp = usableStamp(of: item)
            if let content = item.source.content {
                try write(content, as: entry)
            } else if let stamp, stamp.status == item.status {
                try reuse(stamp, for: item, as: entry)
            } else {
                willRead(item.status.sizeBytes)
                try read(item, as: entry, after: stamp)
            }
        }
        links?.add(entry, from: item)
        try meter.add(entries: 1)
    }

    /// Handles an entry that could not be opened.
    private func skip(_ item: WalkItem) throws(FileTreeError) {
        if item.isIgnored, errno != ENOENT { return unsteady.add(item.path) }
        try item.tolerateChange(isUntrusted)
        if vanished.count < Self.vanishedCountMax { vanished.append(item.path) }
        vanishedCount += 1
    }

    /// Adds a generated file; it is not cached, since no local file has this content.
    private func write(_ content: [UInt8], as entry: TreeEntry) throws {
        try builder.add(entry)
        try content.withUnsafeBytes { bytes in
            for start in stride(from: 0, to: bytes.count, by: TreeLimits.contentSizeBytesMax) {
                let piece = bytes[start...].prefix(TreeLimits.contentSizeBytesMax)
                try builder.addBlob(UnsafeRawBufferPointer(rebasing: piece))
            }
        }
        try meter.add(bytes: content.count)
    }

    private func usableStamp(of item: WalkItem) -> Stamp? {
        guard let stamp = cache?.stamp(of: item.path), stamp.isComplete,
            stamp.extents.allSatisfy(isPresent), !uncachedPaths.contains(item.path)
        else { return nil }
        return stamp
    }

    private func reuse(_ stamp: Stamp, for item: WalkItem, as entry: TreeEntry) throws {
        try builder.add(entry, status: item.status, isReusable: true, isIgnored: item.isIgnored)
        for extent in stamp.extents {
            try builder.add(extent)
            coverage?.add(extent)
        }
        reusedSizeBytes += item.status.sizeBytes
        try meter.add(bytes: Int(item.status.sizeBytes))
    }

    private func isPresent(_ extent: Extent) -> Bool {
        guard extent.blob == latestPresent || presentBlobs.contains(extent.blob) else {
            return false
        }
        latestPresent = extent.blob
        return true
    }

    /// Reads and packs a file, but only up to the size that it had when opened, so that a growing
    /// file can't exceed task limits.
    private func read(_ item: WalkItem, as entry: TreeEntry, after stamp: Stamp?) throws {
        guard let file = item.folder.openFile(item.name, follows: item.follows) else {
            return try skip(item)
        }
        guard let opened = file.status, opened.kind == .file else {
            if isUntrusted { return }
            throw FileTreeError.changed(item.localPath)
        }
        let status = isUntrusted ? item.status : opened
        var entry = entry
        (entry.mode, entry.modifiedNanoseconds) = (status.mode, status.modifiedNanoseconds)
        // Don't cache the extents of a file that changed in this clock tick: another edit could
        // leave its `stat` data the same (Git's "racily clean").
        let isReusable =
            (growth != nil || FileClock.hasPassed(status.changedNanoseconds))
            && !uncachedPaths.contains(item.path)
        let sizeBytes = status.sizeBytes
        let kept = stamp.flatMap { growth?.extents(of: $0, in: file, entry, status) } ?? []
        let keptBytes = kept.reduce(0) { $0 + UInt64($1.length) }
        if keptBytes > 0 { lseek(file.number, off_t(keptBytes), SEEK_SET) }
        var pieces: [Piece] = []
        var queued: [(blob: BlobOutlet.Queued, sizeBytes: Int)] = []
        func settle() {
            let (blob, sizeBytes) = queued.removeFirst()
            pieces.append(.blob(blob.digest, sizeBytes: sizeBytes))
        }
        let readBytes = try splitter.split(
            file, sizeBytes: sizeBytes - keptBytes, path: item.localPath
        ) {
            if sizeBytes <= TreeBuilder.packedSizeBytesMax {
                pieces.append(.packed(Array($0)))
            } else {
                queued.append((try outlet.queue($0), $0.count))
                while queued.count > BlobOutlet.queuedCountMax { settle() }
            }
            try meter.add(bytes: $0.count)
        }
        while !queued.isEmpty { settle() }
        guard
            try isUntrusted
                || readBytes == sizeBytes
                    && (file.status == status
                        || begins(file, with: pieces, sizeBytes: sizeBytes, item))
        else {
            if item.isIgnored { return unsteady.add(item.path) }
            throw FileTreeError.changed(item.localPath)
        }
        try builder.add(entry, status: status, isReusable: isReusable, isIgnored: item.isIgnored)
        for extent in kept { try builder.add(extent) }
        for piece in pieces {
            switch piece {
            case .packed(let bytes):
                try bytes.withUnsafeBytes { try builder.addToPack($0, path: item.path) }
            case .blob(let blob, let size):
                try builder.add(Extent(blob: blob, blobSizeBytes: size, offset: 0, length: size))
            }
        }
    }

    /// A piece that was read: the bytes of a small file, or a stored blob's digest.
    private enum Piece: Equatable {
        case packed([UInt8])
        case blob(BlobDigest, sizeBytes: Int)
    }

    /// Whether the file still begins with `pieces`, which distinguishes an append from a rewrite.
    private func begins(
        _ file: Descriptor, with pieces: [Piece], sizeBytes: UInt64, _ item: WalkItem
    ) throws -> Bool {
        guard lseek(file.number, 0, SEEK_SET) == 0 else { return false }
        var again: [Piece] = []
        _ = try splitter.split(file, sizeBytes: sizeBytes, path: item.localPath) {
            let isPacked = sizeBytes <= TreeBuilder.packedSizeBytesMax
            again.append(
                isPacked ? .packed(Array($0)) : .blob(outlet.digest(of: $0), sizeBytes: $0.count))
            try meter.add()
        }
        return again == pieces
    }
}

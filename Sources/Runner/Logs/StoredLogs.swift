import Dispatch
import FileTrees
package import Model
import Synchronization

/// Reads logs from their trees in the blob store; cursors from before a log was stored stay valid.
///
/// A log's tree holds exact copies of its segment files, with the same names. Reading needs neither
/// a runner nor disk space.
package final class StoredLogs: Sendable {
    private let blobs: BlobStore
    private let windows = LogWindows()
    private let threads = BlockingQueue(width: 4)

    /// Reads from this store.
    package init(blobs: BlobStore) { self.blobs = blobs }

    /// Reads one excerpt; `nil` when the tree is absent, damaged or not a log.
    package func read(_ tree: BlobDigest, from start: LogStart) async -> LogChunk? {
        await threads.run { [blobs, windows] in
            guard let files = try? LogTree(tree, blobs, windows) else { return nil }
            let chunk = LogReader(files: files).read(from: start, isOver: true)
            return files.hasFailed ? nil : chunk
        }
    }
}

/// The segments of one stored log, for the duration of one read.
private final class LogTree: LogFiles {
    /// The most segments in a log; enough for 1 GiB at the smallest segment size.
    private static let segmentsMax: UInt64 = 1 << 15

    private let reader: TreeReader
    private let manifest: TreeManifest
    private let windows: LogWindows
    private let sizes: [String: UInt64]
    /// Whether a blob read failed, which a reader would mistake for the log's end.
    private(set) var hasFailed = false

    init(_ tree: BlobDigest, _ blobs: BlobStore, _ windows: LogWindows) throws {
        self.windows = windows
        reader = try blobs.reader(of: tree)
        manifest = try TreeManifest(root: tree, from: reader)
        let notALog = RunnerError("the tree is not a log")
        guard (1...LogTree.segmentsMax).contains(manifest.tree.entryCount) else { throw notALog }
        var sizes: [String: UInt64] = [:]
        try manifest.forEachEntry(from: reader) { entry in
            let name = entry.path.description
            guard entry.kind == .file, LogReader.isSegment(name) else { throw notALog }
            sizes[name] = entry.sizeBytes
        }
        self.sizes = sizes
    }

    var names: [String] { Array(sizes.keys) }

    func size(of name: String) -> UInt64? { sizes[name] }

    func open(_ name: String) -> (any LogFile)? {
        sizes[name].map { Segment(tree: self, name: name, sizeBytes: $0) }
    }

    /// Reads up to `LogWindows.sizeBytes` of a log segment from `offset`, through the cache.
    private func window(of name: String, at offset: UInt64) -> [UInt8]? {
        let key = LogWindows.Key(tree: manifest.tree.digest, name: name, offset: offset)
        if let bytes = windows.bytes(for: key) { return bytes }
        var bytes: [UInt8] = []
        do {
            try manifest.readFile(try TreePath(name), offset: offset, from: reader) { piece in
                bytes += piece.prefix(LogWindows.sizeBytes - bytes.count)
                return bytes.count < LogWindows.sizeBytes
            }
        } catch {
            hasFailed = true
            return nil
        }
        windows.add(bytes, for: key)
        return bytes
    }

    private struct Segment: LogFile {
        let tree: LogTree
        let name: String
        let sizeBytes: UInt64

        func read(offset: UInt64, limit: Int) -> [UInt8]? {
            var bytes: [UInt8] = []
            var place = offset
            while place < sizeBytes, bytes.count < limit {
                let skipped = place % UInt64(LogWindows.sizeBytes)
                guard let window = tree.window(of: name, at: place - skipped),
                    window.count > skipped
                else { return nil }
                let piece = window[Int(skipped)...].prefix(limit - bytes.count)
                bytes += piece
                place += UInt64(piece.count)
            }
            return bytes
        }

        /// Skips the segment's single hole, which a tree stores as zeros.
        ///
        /// A whole block of zeros must be a hole, since every record is shorter than a block.
        func dataOffset(from offset: UInt64) -> UInt64 {
            guard read(offset: offset, limit: 1) == [0] else { return offset }
            let step = UInt64(LogReader.blockSizeBytes)
            func firstData(inBlock index: UInt64) -> Int? {
                read(offset: offset + index * step, limit: Int(step))?.firstIndex { $0 != 0 }
            }
            var (low, high) = (UInt64(0), (sizeBytes - offset) / step)
            while low < high {
                let middle = (low + high) / 2
                if firstData(inBlock: middle) == nil { low = middle + 1 } else { high = middle }
            }
            return offset + low * step + UInt64(firstData(inBlock: low) ?? 0)
        }
    }
}

/// Caches recently read parts of stored logs, to avoid decompressing a blob for each excerpt.
private final class LogWindows: Sendable {
    struct Key: Equatable {
        let tree: BlobDigest
        let name: String
        let offset: UInt64
    }

    /// The size of one cached part of a log, in bytes.
    static let sizeBytes = 1 << 20
    private static let countMax = 12
    /// How often the cache is emptied, so that an idle node caches nothing.
    private static let lifetime = DispatchTimeInterval.seconds(10)

    /// The cached parts of logs, least recently used first.
    private let windows = Mutex<[(key: Key, bytes: [UInt8])]>([])

    func bytes(for key: Key) -> [UInt8]? {
        windows.withLock { windows in
            guard let index = windows.firstIndex(where: { $0.key == key }) else { return nil }
            let window = windows.remove(at: index)
            windows.append(window)
            return window.bytes
        }
    }

    func add(_ bytes: [UInt8], for key: Key) {
        let isFirst = windows.withLock { windows in
            windows.append((key, bytes))
            if windows.count > LogWindows.countMax { windows.removeFirst() }
            return windows.count == 1
        }
        guard isFirst else { return }
        DispatchQueue.global().asyncAfter(deadline: .now() + LogWindows.lifetime) { [weak self] in
            self?.windows.withLock { $0 = [] }
        }
    }
}

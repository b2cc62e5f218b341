import Dispatch
import Glibc
package import Model

/// Keeps the tails of other nodes' logs, so that they can be read when those nodes are gone.
///
/// Each copy is one file of excerpts, each prefixed with a 4-byte length. One copy is limited to
/// about `copySizeBytesMax`, and the whole store to `sizeBytesMax`; the least recently written
/// copies are evicted first. The limit on attempts per task is the same as for the node's own logs.
/// Files are not fsynced: copies are best-effort.
package final class LogCopyStore: @unchecked Sendable {
    private let directory: String
    private let sizeBytesMax: Int
    private let queue = DispatchQueue(label: "magpie.log-copies")
    private var copies: [ContainerID: Copy] = [:]
    private let kept = RetainedLogs()
    /// The total disk usage of all log copies.
    private var sizeBytes = 0
    private var lastUse: UInt64 = 0

    private struct Copy {
        var sizeBytes: Int
        var use: UInt64
        /// The cursor at the copy's end; `nil` if not known yet.
        var next: LogCursor?

        /// The copy's approximate disk usage.
        var roomBytes: Int { max(sizeBytes, LogCopyStore.roomBytesMin) }
    }

    /// How much of a log's end a copy keeps, in bytes.
    package static let copySizeBytesMax = 64 << 10
    /// The minimum size charged for a copy, since file systems allocate whole blocks.
    static let roomBytesMin = 4 << 10
    /// The default limit on the total size of a node's copies, in bytes.
    package static let sizeBytesUsual = 256 << 20
    /// The maximum number of log copies; a limit is needed because copies can stay for days, and
    /// the daemon scans them all at startup.
    static let countMax = 8_192

    /// Opens the store, and finds the copies that an earlier daemon left.
    package init(directory: String, sizeBytesMax: Int = LogCopyStore.sizeBytesUsual) {
        self.directory = directory
        self.sizeBytesMax = sizeBytesMax
        var found: [(id: ContainerID, size: Int, changed: Int)] = []
        for name in Files.names(in: directory) {
            guard let id = ContainerID(name), let status = Files.target("\(directory)/\(name)")
            else {
                Files.remove("\(directory)/\(name)")
                continue
            }
            found.append((id, Int(status.st_size), status.st_mtim.tv_sec))
        }
        for copy in found.sorted(by: { ($0.changed, $0.id) < ($1.changed, $1.id) }) {
            lastUse += 1
            add(copy.id, Copy(sizeBytes: copy.size, use: lastUse))
        }
    }

    // MARK: Commands

    /// Appends an excerpt, replacing any overlap.
    ///
    /// Returns at once.
    package func keep(_ chunk: LogChunk, of id: ContainerID) {
        queue.async { [self] in append(chunk, id) }
    }

    /// Removes, in the background, the log copies of a container and of its task's earlier
    /// attempts.
    package func remove(_ id: ContainerID) {
        queue.async { [self] in forget(id) }
    }

    /// Reads this node's copy of a container's log from `start`; answers `nil` if there is no copy.
    package func read(
        _ id: ContainerID, from start: LogStart, _ answer: @escaping @Sendable (LogChunk?) -> Void
    ) {
        queue.async { [self] in
            let excerpts = copies[id] == nil ? [] : load(id)
            answer(LogCopy(excerpts: excerpts).read(from: start))
        }
    }

    /// The total disk usage of all log copies, in bytes.
    package var totalSizeBytes: Int { queue.sync { sizeBytes } }

    // MARK: Files

    private func path(_ id: ContainerID) -> String { "\(directory)/\(id)" }

    private func append(_ chunk: LogChunk, _ id: ContainerID) {
        let known = copies[id]
        guard !chunk.entries.isEmpty || chunk.isEnd || known == nil else { return }
        let record = LogCopyStore.record(chunk)
        let isFollowing = known != nil && known?.next == chunk.begin
        let size = known?.sizeBytes ?? 0
        if isFollowing, size + record.count <= 2 * LogCopyStore.copySizeBytesMax {
            guard Files.send(record, to: path(id), flags: O_APPEND) == 0 else { return forget(id) }
            settle(id, size + record.count, chunk.next)
        } else {
            var copy = LogCopy(excerpts: known == nil ? [] : load(id))
            copy.append(chunk)
            copy.shorten(to: LogCopyStore.copySizeBytesMax)
            let bytes = copy.excerpts.flatMap(LogCopyStore.record)
            try? Files.makeDirectory(directory)
            guard (try? Files.replace(path(id), with: bytes)) != nil else { return forget(id) }
            settle(id, bytes.count, chunk.next)
        }
        makeRoom(for: id)
    }

    private func settle(_ id: ContainerID, _ size: Int, _ next: LogCursor) {
        lastUse += 1
        add(id, Copy(sizeBytes: size, use: lastUse, next: next))
    }

    private func add(_ id: ContainerID, _ copy: Copy) {
        sizeBytes += copy.roomBytes - (copies[id]?.roomBytes ?? 0)
        copies[id] = copy
        if let oldest = kept.add(id) { forget(oldest) }
    }

    private func makeRoom(for id: ContainerID) {
        guard sizeBytes > sizeBytesMax || copies.count > LogCopyStore.countMax else { return }
        // Evict in batches, so that not every new copy causes a sort.
        let count = LogCopyStore.countMax / 8 * 7
        for (other, _) in copies.sorted(by: { $0.value.use < $1.value.use })
        where (sizeBytes > sizeBytesMax || copies.count > count) && other != id {
            forget(other)
        }
    }

    private func forget(_ id: ContainerID) {
        for id in kept.remove(upTo: id) + [id] {
            guard let copy = copies.removeValue(forKey: id) else { continue }
            sizeBytes -= copy.roomBytes
            Files.remove(path(id))
        }
    }

    static func record(_ chunk: LogChunk) -> [UInt8] {
        var writer = ByteWriter()
        chunk.encode(into: &writer)
        let count = UInt32(writer.bytes.count)
        return (0..<4).map { UInt8(truncatingIfNeeded: count >> (24 - 8 * $0)) } + writer.bytes
    }

    private func load(_ id: ContainerID) -> [LogChunk] {
        LogCopyStore.excerpts(in: Files.read(path(id)) ?? [])
    }

    /// Decodes a file's complete excerpts; a crash during a write may truncate the last one.
    static func excerpts(in bytes: [UInt8]) -> [LogChunk] {
        var excerpts: [LogChunk] = []
        var begin = 0
        while begin + 4 <= bytes.count {
            let count = bytes[begin..<begin + 4].reduce(0) { $0 << 8 | Int($1) }
            guard count <= bytes.count - begin - 4 else { break }
            var reader = ByteReader(bytes[(begin + 4)..<(begin + 4 + count)])
            guard let chunk = try? LogChunk(from: &reader) else { break }
            excerpts.append(chunk)
            begin += 4 + count
        }
        return excerpts
    }
}

import FileTrees
import Model
import Synchronization

/// Stores ended logs as trees, and records each tree's digest beside the raw log.
final class LogPacker: Sendable {
    private let blobs: BlobStore
    private let limit: LargeJobLimit
    private let packing = Mutex<Set<ContainerID>>([])

    init(blobs: BlobStore, limit: LargeJobLimit) {
        self.blobs = blobs
        self.limit = limit
    }

    /// Whether a log is being stored, and must not be trimmed.
    func isPacking(_ id: ContainerID) -> Bool { packing.withLock { $0.contains(id) } }

    /// Stores a log; blocks the thread.
    ///
    /// - Parameters:
    ///   - paths: The container's paths.
    ///   - settle: Waits for a trim or rotation that began before `isPacking` was true.
    /// - Returns: `nil` when the log could not be stored.
    func store(_ paths: ContainerPaths, settle: () -> Void) -> FileTree? {
        packing.withLock { _ = $0.insert(paths.id) }
        defer { packing.withLock { _ = $0.remove(paths.id) } }
        settle()
        guard let tree = try? pack(paths.log) else { return nil }
        try? Files.write(text: tree.digest.hex, to: paths.storedLogMark)
        return tree
    }

    /// Whether the blob store still has the stored copy of a container's log.
    func isStored(_ paths: ContainerPaths) -> Bool {
        guard let tree = Files.text(paths.storedLogMark).flatMap({ BlobDigest(hex: $0) }) else {
            return false
        }
        return (try? blobs.reader(of: tree)) != nil
    }

    private func pack(_ directory: String) throws -> FileTree {
        let sources = try Files.names(in: directory).filter(LogReader.isSegment).map {
            PackSource(path: "\(directory)/\($0)", destination: try TreePath($0))
        }
        guard !sources.isEmpty else { throw RunnerError("the log was removed") }
        return try limit.run { ticket in
            var options = PackOptions()
            options.progress = { ticket.admit($0) }
            let writer = blobs.writer(for: .outputs)
            let tree = try TreePacker.pack(sources, into: writer, options: options).tree
            try writer.commit(tree)
            return tree
        }
    }
}

import APIClient
import Console
import ControlAPI
import Model

/// The chunks that hold a retried array's outputs: the earlier arrays' chunks, then the retry's.
struct RetryChunks: Sendable {
    /// The chunks that wrote files, in merge order, including chunks whose files are now lost.
    private(set) var chunks: [ChunkView] = []
    /// Whether an earlier array in the chain of retries is no longer stored.
    private(set) var isIncomplete = false
    /// How many of the first chunks are from earlier arrays.
    private(set) var inheritedCount = 0

    /// Reads the chunks of the array `retry` and, from the arrays that it retries, each chunk with
    /// a completed member.
    ///
    /// Prints a notice for each earlier array that is gone.
    init(_ retry: TaskView, _ connection: Connection) async throws {
        for array in retry.array?.retryOf ?? [] {
            var feed = ChunkFeed(of: array, connection)
            var found: [ChunkView] = []
            do {
                _ = try await feed.follow(handle: { found += $0.filter(\.hasCompleteMember) })
            } catch let error as ServerError where error.code == .notFound {
                isIncomplete = true
                Output.notice(
                    "the files of the members that were complete in array \(array) are "
                        + "missing: the node no longer has that array")
            }
            add(found)
        }
        inheritedCount = chunks.count
        var own: [ChunkView] = []
        try await retry.forEachEndedChunk(connection) { own += $0 }
        add(own)
        guard let count = retry.array?.omittedMembers else { return }
        Output.notice(
            "the array is a retry that left out \(count) of the members, so it lacks their "
                + "files")
    }

    private mutating func add(_ more: [ChunkView]) {
        chunks += more.filter { $0.outputs?.files != nil || $0.outputs?.error != nil }
            .sorted { $0.number < $1.number }
    }

    /// Maps a chunk's tree to the trees of the retries that reran its failed members.
    func replacements() throws -> [BlobDigest: [BlobDigest]] {
        let files = try chunks.compactMap { chunk -> ChunkFiles? in
            guard let tree = try chunk.outputs?.files?.tree().digest else { return nil }
            return ChunkFiles(
                tree: tree, indices: try IndexRanges(chunk.indices).indices,
                failed: try chunk.failedIndices.map { try IndexRanges($0).indices }
                    ?? MemberIndices())
        }
        let replaced = ChunkFiles.parts(of: files).filter { !$0.replacedBy.isEmpty }
        return Dictionary(replaced.map { ($0.tree, $0.replacedBy) }, uniquingKeysWith: +)
    }
}

extension ChunkView {
    fileprivate var hasCompleteMember: Bool {
        state == .complete || state == .failed && failedIndices != indices
    }
}

extension TaskView {
    /// Reads the chunks of an array that have ended, in batches.
    func forEachEndedChunk(_ connection: Connection, _ handle: ([ChunkView]) async throws -> Void)
        async throws
    {
        var feed = ChunkFeed(of: id, connection)
        // The node may know that the array has ended before it knows every chunk's result.
        guard isTerminal, unconfirmed else { return try await feed.readEnded(handle: handle) }
        _ = try await feed.follow(handle: handle)
    }
}

package import ControlAPI

/// Delivers each ended chunk of an array once, across disconnects and node restarts.
package struct ChunkFeed {
    let connection: Connection
    /// The array's whole ID.
    let array: String
    /// The chunks that were handled.
    private var seen = RangeSet<Int>()

    /// The maximum number of chunk ranges in one request, so that its URL stays short.
    static let rangesMax = 2_000
    /// How many frames are buffered; large batches save round trips.
    private static let framesMax = 2_048

    /// Creates a feed that has delivered no chunk yet.
    package init(of array: String, _ connection: Connection) {
        self.connection = connection
        self.array = array
    }

    /// Passes an array's chunks to `handle` as they end.
    ///
    /// If `handle` throws, the next call to `follow` delivers the same chunks again.
    ///
    /// - Returns: The array once it has ended.
    package mutating func follow(
        progress: (ArrayProgressView) -> Void = { _ in }, handle: ([ChunkView]) async throws -> Void
    ) async throws -> TaskView {
        try await NodeAbsence.outlasting(connection, task: array) { noteSign in
            try await read(follows: true, handle) { frames in
                noteSign()
                if let latest = frames.compactMap(\.progress).last { progress(latest) }
            }
        }
    }

    /// Passes the chunks that have ended so far to `handle`.
    package mutating func readEnded(handle: ([ChunkView]) async throws -> Void) async throws {
        _ = try await NodeAbsence.outlasting(connection, task: array) { noteSign in
            _ = try await read(follows: false, handle) { _ in noteSign() }
            return true
        }
    }

    /// Formats the first `rangesMax` ranges of chunk numbers for the API.
    static func text(of numbers: RangeSet<Int>) -> String {
        numbers.ranges.prefix(rangesMax).map {
            $0.count == 1 ? "\($0.lowerBound)" : "\($0.lowerBound)-\($0.upperBound - 1)"
        }.joined(separator: ",")
    }

    private mutating func read(
        follows: Bool, _ handle: ([ChunkView]) async throws -> Void,
        _ observe: ([ChunkFrame]) -> Void
    ) async throws -> TaskView? {
        let skip = seen.isEmpty ? "" : "&skip=\(Self.text(of: seen))"
        let path = "\(APIPaths.chunks(array))?follow=\(follows)\(skip)"
        let backlog = Backlog<[ChunkFrame]>(weightMax: Self.framesMax) { [connection] add in
            _ = try await connection.readFrames(path) { (frames: [ChunkFrame]) in
                try await add(frames, max(1, frames.count))
                return frames.last { $0.end != nil }
            }
        }
        while let frames = try await backlog.take(whenFull: !follows)?.flatMap({ $0 }) {
            observe(frames)
            let chunks = frames.compactMap(\.chunk).filter { !seen.contains($0.number) }
            if !chunks.isEmpty { try await handle(chunks) }
            for chunk in chunks { seen.insert(number: chunk.number) }
            if let end = frames.last(where: { $0.end != nil })?.end { return end }
        }
        return nil
    }
}

extension RangeSet<Int> {
    mutating func insert(number: Int) { insert(contentsOf: number..<(number + 1)) }
}

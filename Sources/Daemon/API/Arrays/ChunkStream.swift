import Cluster
import ControlAPI
import Hummingbird
import Model

/// The answer to `GET /v1/tasks/{id}/chunks`: each ended chunk once, the progress, and the end.
///
/// It queues nothing. Each round compares the array's ended chunks with those of the round before, so
/// a slow reader misses none.
struct ChunkStream: Sendable {
    private let array: TaskID
    private let driver: NodeDriver
    private let follows: Bool
    /// The chunks that the client has already.
    private let skipped: MemberIndices

    /// Reads the request's parameters.
    init(_ array: TaskID, _ request: Request, driver: NodeDriver) throws {
        let parameters = request.uri.queryParameters
        self.array = array
        self.driver = driver
        follows = try LogQuery.flag("follow", parameters)
        let skip = parameters.get("skip") ?? ""
        skipped = skip.isEmpty ? MemberIndices() : try ChunkStream.numbers(skip, in: "skip")
    }

    /// Reads chunk numbers, which are written as indices are.
    static func numbers(_ text: String, in field: String) throws(InvalidInput) -> MemberIndices {
        do {
            return try IndexRanges(text).indices
        } catch {
            throw InvalidInput("\(field): \(error.cause)")
        }
    }

    var response: Response { Response { try await send($0) } }

    private func send(_ write: Response.Write) async throws {
        var lines = JSONLines()
        var last: ArrayResults?
        repeat {
            let now = try await ArrayResults(of: array, driver, waitAtMost: APIPaths.silenceMax) {
                [last] in $0.ended != last?.ended || Self.frame(of: $0) != last.map(Self.frame)
            }
            if Self.frame(of: now) != last.map(Self.frame) { try lines.add(Self.frame(of: now)) }
            let fresh = now.ended(except: last?.ended ?? []).joined().lazy
                .filter { skipped.position(of: UInt32($0)) == nil }
            var batches = ChunkBatches(fresh, of: array, driver)
            var hasWritten = false
            while let chunks = try await batches.next(atMost: Node.listedMax) {
                for chunk in chunks { try lines.add(ChunkFrame(chunk: ChunkView(chunk))) }
                try await write(lines.take())
                hasWritten = true
            }
            if let end = now.end { try lines.add(ChunkFrame(end: end)) }
            if now.isOver || !hasWritten { try await write(lines.take()) }
            last = now
        } while follows && last?.isOver == false && !Task.isCancelled
    }

    private static func frame(of progress: ArrayResults) -> ChunkFrame {
        ChunkFrame(progress: ArrayProgressView(progress.status), waitsFor: progress.status.waitsFor)
    }
}

import Cluster
import ControlAPI
import Hummingbird
import Model

/// The ended chunks of arrays, and their output.
struct ChunkController: Sendable {
    private let driver: NodeDriver
    private let finder: TaskFinder

    init(_ driver: NodeDriver, _ finder: TaskFinder) {
        (self.driver, self.finder) = (driver, finder)
    }

    /// Streams an array's ended chunks (each once), its progress, and its final state.
    ///
    /// Each pass sends all chunks that ended since the previous pass, so a slow reader needs no
    /// queue.
    func list(_ context: APIContext) async throws -> Response {
        let array = try await finder.array(of: context, for: "chunks")
        let follows = try context.query.flag("follow")
        // The chunks that the client has already.
        let skip = context.query.get("skip") ?? ""
        let skipped = skip.isEmpty ? MemberIndices() : try Self.numbers(skip, in: "skip")
        return Response { try await send(array, except: skipped, follows: follows, $0) }
    }

    private func send(
        _ array: TaskID, except skipped: MemberIndices, follows: Bool, _ write: Response.Write
    ) async throws {
        var lines = ByteBuffer()
        var last: ArrayResults?
        repeat {
            let now = try await ArrayResults(of: array, driver, waitAtMost: APIPaths.silenceMax) {
                [last] in $0.ended != last?.ended || Self.frame(of: $0) != last.map(Self.frame)
            }
            if Self.frame(of: now) != last.map(Self.frame) {
                try lines.write(json: Self.frame(of: now))
            }
            let fresh = now.ended(except: last?.ended ?? []).joined().lazy
                .filter { skipped.position(of: UInt32($0)) == nil }
            var batches = ChunkBatches(fresh, of: array, driver)
            var hasWritten = false
            while let chunks = try await batches.next(atMost: Node.listedMax) {
                for chunk in chunks { try lines.write(json: ChunkFrame(chunk: ChunkView(chunk))) }
                try await write(lines.takeLines())
                hasWritten = true
            }
            if let end = now.end { try lines.write(json: ChunkFrame(end: end)) }
            if now.isOver || !hasWritten { try await write(lines.takeLines()) }
            last = now
        } while follows && last?.isOver == false && !Task.isCancelled
    }

    private static func frame(of progress: ArrayResults) -> ChunkFrame {
        ChunkFrame(progress: ArrayProgressView(progress.status), waitsFor: progress.status.waitsFor)
    }

    /// Parses chunk numbers, in the syntax of array indices.
    private static func numbers(_ text: String, in field: String) throws(InvalidInput)
        -> MemberIndices
    {
        do {
            return try IndexRanges(text).indices
        } catch {
            throw InvalidInput("\(field): \(error.cause)")
        }
    }

    func logs(_ context: APIContext) async throws -> Response {
        let id = try await finder.array(of: context, for: "chunks")
        let text = context.request.uri.path.split(separator: "/").dropLast().last ?? ""
        // Many HTTP libraries escape the comma.
        let numbers = try Self.numbers(
            String(text).replacing("%2C", with: ",").replacing("%2c", with: ","), in: "numbers")
        let log = try ArrayLog(id, context.request, driver: driver)
        let progress = try await ArrayResults(of: id, driver)
        if let open = numbers.first(where: { !progress.hasEnded(chunk: Int($0)) }) {
            let count = progress.status.spec.array?.chunkCount ?? 0
            throw open < count
                ? Refusal(
                    .conflict,
                    "chunk \(open) of array \(id) has not ended, or never ran; ask only for chunks "
                        + "that \(APIPaths.chunks("\(id)")) lists")
                : Refusal(
                    .notFound, "array \(id) has no chunk \(open); its chunks are 0 to \(count - 1)")
        }
        return log.response(ofChunks: numbers)
    }
}

extension TaskStatus {
    /// Whether the task has ended and the lock has confirmed it.
    var isFinal: Bool { state.isTerminal && !isUnconfirmed }
}

import Cluster
import ControlAPI
import Hummingbird
import Model

/// Sends the output of an array's ended chunks, one array member after another by index.
struct ArrayLog: Sendable {
    private let array: TaskID
    private let driver: NodeDriver
    private let query: LogQuery
    private let isFramed: Bool
    /// The number of the first chunk that is wanted.
    private let first: Int

    /// How many chunks' logs are read at once; each read buffers up to `LogChunk.sizeBytesMax`.
    private static let readsMax = 16
    /// How much output is gathered for one write, in bytes.
    private static let partSizeBytes = 64 << 10
    private static let cursorPrefix = "chunk-"

    /// Reads the request's parameters.
    init(_ array: TaskID, _ request: Request, driver: NodeDriver) throws {
        let parameters = request.uri.queryParameters
        self.array = array
        self.driver = driver
        isFramed = request.acceptsFrames
        query = try LogQuery(parameters, readsCursor: false)
        guard query.number == nil else {
            throw InvalidInput("attempt: an array has no attempts; name a member: \(array)_INDEX")
        }
        let from = parameters.get("from") ?? ArrayLog.cursor(after: -1)
        guard from.hasPrefix(ArrayLog.cursorPrefix),
            let number = UInt32(from.dropFirst(ArrayLog.cursorPrefix.count))
        else { throw InvalidInput("from: expected the cursor of a log frame, got \(from)") }
        first = Int(number)
    }

    /// The `from` cursor that resumes after a chunk.
    static func cursor(after chunk: Int) -> String { "\(cursorPrefix)\(chunk + 1)" }

    /// Streams the output of these ended chunks.
    func response(ofChunks numbers: MemberIndices) -> Response {
        Response(isFramed: isFramed) { write in
            var output = Output(isFramed: isFramed)
            try await send(numbers.lazy.map { Int($0) }, to: &output, write)
            try await output.finish(write)
        }
    }

    /// The reply for the whole array; when following, it waits for each chunk in turn.
    var response: Response {
        Response(isFramed: isFramed) { write in
            var output = Output(isFramed: isFramed)
            var next = first
            while !Task.isCancelled {
                let progress = try await ArrayResults(
                    of: array, driver,
                    waitAtMost: query.follows ? APIPaths.silenceMax : .zero
                ) { [next] in $0.hasEnded(chunk: next) }
                var ranges = progress.ended(except: next == 0 ? [] : [0...next - 1])
                let goesOn = query.follows && !progress.isOver
                if goesOn { ranges = ranges.prefix(1).filter { $0.contains(next) } }
                try await send(ranges.joined(), to: &output, write)
                guard goesOn else {
                    try output.add([
                        progress.end.map { LogFrame(end: $0) } ?? LogFrame(isPast: true)
                    ])
                    break
                }
                if let last = ranges.last { next = last.upperBound + 1 }
                if ranges.isEmpty { try await output.flush(write) }
            }
            try await output.finish(write)
        }
    }

    private func send(
        _ numbers: some Sequence<Int>, to output: inout Output, _ write: Response.Write
    ) async throws {
        var batches = ChunkBatches(numbers, of: array, driver)
        while let chunks = try await batches.next(atMost: ArrayLog.readsMax) {
            let beginnings = await beginnings(of: chunks)
            for chunk in chunks {
                try await send(chunk, beginning: beginnings[chunk.id], to: &output, write)
            }
            try await output.flush(write)
        }
    }

    /// Prefetches the start of each chunk's log concurrently; failed reads are retried later.
    private func beginnings(of chunks: [TaskStatus]) async -> [TaskID: LogChunk] {
        await withTaskGroup(of: (TaskID, LogChunk?).self) { group in
            for chunk in chunks where chunk.mayHaveOutput {
                group.addTask { [source = source(of: chunk)] in
                    let excerpt = try? await source.excerpt(of: chunk.token, from: .at(.beginning))
                    return (chunk.id, excerpt?.chunk)
                }
            }
            return await group.reduce(into: [:]) { $0[$1.0] = $1.1 }
        }
    }

    private func send(
        _ chunk: TaskStatus, beginning: LogChunk?, to output: inout Output, _ write: Response.Write
    ) async throws {
        guard var page = ChunkPage(chunk, query) else { return }
        guard chunk.mayHaveOutput else { return try output.add(page.finish(failure: nil)) }
        let source = source(of: chunk)
        var (start, ready) = (LogStart.at(.beginning), beginning)
        do {
            if ready == nil {
                try await output.flush(write)
                ready = try await output.retries.excerpt(of: chunk.token, from: start, source)
            }
            try await page.countLines(in: source)
            while true {
                if ready == nil {
                    ready = try await source.excerpt(of: chunk.token, from: start).chunk
                }
                guard let excerpt = ready.take() else { break }
                try output.add(page.frames(of: excerpt, from: start))
                if output.sizeBytes >= ArrayLog.partSizeBytes { try await output.flush(write) }
                if excerpt.isEnd || excerpt.entries.isEmpty { break }
                start = .at(excerpt.next)
            }
            try output.add(page.finish(failure: nil))
        } catch let refusal as Refusal {
            output.failure = refusal
            try output.add(page.finish(failure: refusal.message))
        }
    }

    private func source(of chunk: TaskStatus) -> LogSource {
        let id = chunk.spec.chunk.map { ChunkID(array: array, number: $0.number) }
        return LogSource(driver: driver, task: chunk.id, chunk: id)
    }
}

extension ArrayLog {
    /// Buffers frames, or plain output, for one write.
    fileprivate struct Output {
        let isFramed: Bool
        /// Why a chunk's log could not be read; `nil` if no read failed.
        var failure: Refusal?
        var retries = LogRetries()
        /// How much output was added since the last write.
        private(set) var sizeBytes = 0
        private var buffer = ByteBuffer()

        init(isFramed: Bool) {
            self.isFramed = isFramed
        }

        mutating func add(_ frames: [LogFrame]) throws {
            for frame in frames {
                sizeBytes += frame.data?.count ?? 0
                if isFramed {
                    try buffer.write(json: frame)
                } else if let data = frame.data {
                    buffer.writeBytes(data)
                }
            }
        }

        mutating func flush(_ write: Response.Write) async throws {
            sizeBytes = 0
            if isFramed || buffer.readableBytes > 0 { try await write(buffer.takeLines()) }
        }

        /// Flushes the output; throws if a log was missing and the reply is plain bytes, which
        /// cannot carry an error.
        mutating func finish(_ write: Response.Write) async throws {
            try await flush(write)
            if !isFramed, let failure { throw failure }
        }
    }
}

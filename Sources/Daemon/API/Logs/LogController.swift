import Cluster
import ControlAPI
import Hummingbird
import Model

/// Serves tasks' logs from any node, as frames or plain bytes.
struct LogController: Sendable {
    private let driver: NodeDriver
    private let finder: TaskFinder

    init(_ driver: NodeDriver, _ finder: TaskFinder) {
        (self.driver, self.finder) = (driver, finder)
    }

    func logs(_ context: APIContext) async throws -> Response {
        let subject = try await finder.subject(of: context)
        if let ranks = try await RankChoice(context, of: subject, driver) {
            return try await RankLog(ranks, context.request, driver).response
        }
        switch subject {
        case .task(let id):
            return try await answer(context.request, of: LogSource(driver: driver, task: id))
        case .array(let id):
            return try ArrayLog(id, context.request, driver: driver).response
        case .member(let member):
            let task = try await driver.chunk(member.chunk).id
            let source = LogSource(driver: driver, task: task, chunk: member.chunk)
            return try await answer(context.request, of: source, member: member)
        }
    }

    private func answer(
        _ request: Request, of source: LogSource, member: ArrayMember? = nil
    ) async throws -> Response {
        var wanted = try LogQuery(request.uri.queryParameters)
        if let number = wanted.number, wanted.attempt == nil {
            let name = member?.name.description ?? "\(source.task)"
            wanted.attempt = try await source.token(ofAttempt: number, name: name)
        }
        let (query, isFramed) = (wanted, request.acceptsFrames)
        // Read once before sending headers, so that a failure becomes an HTTP error.
        if let member, member.sharesChunk {
            var begun = MemberLog(member, source, query)
            let first = try await begun.first()
            return Response(isFramed: isFramed) { [begun] write in
                var log = begun
                try await Self.show(
                    first, query, isFramed: isFramed, member: member,
                    look: { try await log.look($0, $1, wait: $2) }, write: write)
            }
        }
        let first = try await source.look(query, query.attempt, query.start, wait: .zero)
        return Response(isFramed: isFramed) { write in
            try await Self.show(
                first, query, isFramed: isFramed, member: member,
                look: { try await source.look(query, $0, $1, wait: $2) }, write: write)
        }
    }

    /// Reads the log and writes it to the reply until the request is satisfied.
    ///
    /// Without `follow`, it stops at about the length that the log had when the request began, so
    /// it never chases a program that writes faster than the client reads.
    ///
    /// - Throws: A read's error, to break the connection so that a partial log does not look
    ///   complete. When following, the reply just ends and the client reconnects.
    static func show(
        _ first: LogLook, _ query: LogQuery, isFramed: Bool, member: ArrayMember? = nil,
        look: (FencingToken?, LogStart, Duration) async throws -> LogLook,
        write: (ByteBuffer) async throws -> Void
    ) async throws {
        var page = LogPage(query: query, isFramed: isFramed, member: member)
        var last = first
        // The log's end, where to stop if not following. It is looked up only once a read after the
        // first returns output.
        var end: AttemptCursor?
        while true {
            let buffer = try page.buffer(of: last)
            if buffer.readableBytes > 0 { try await write(buffer) }
            if last.end != nil || page.isPast || Task.isCancelled { return }
            // Keep reading if a read of an array member's output found only a gap.
            if !query.follows, last.chunk.entries.isEmpty, last.missingBytes == 0 { return }
            let begin = last.cursor
            do {
                last = try await look(
                    begin.attempt, .at(begin.place), query.wait(atMost: APIPaths.silenceMax))
                guard !query.follows, !last.chunk.entries.isEmpty else { continue }
                if let end, begin.isAtLeast(end) { return }
                guard end?.attempt == nil else { continue }
                let newest = try await look(
                    query.number == nil ? nil : query.attempt, .end, .zero)
                // Do not mix cursors of a replica and the original: the replica may be shorter.
                if newest.chunk.isCopy == last.chunk.isCopy { end = newest.cursor }
            } catch {
                guard query.follows else { throw error }
                return
            }
        }
    }
}

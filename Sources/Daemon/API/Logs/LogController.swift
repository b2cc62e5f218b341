import Cluster
import ControlAPI
import Hummingbird
import Model

/// Output of tasks: from any node, in frames or plain, with or without waiting for more.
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
        // The first look comes before the headers, so that its failure can be an error.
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

    /// Writes what one look after the other gives, until the request has had its fill.
    ///
    /// Who does not follow has it at the end of what there was, and does not run after a program that
    /// writes faster than anybody reads.
    ///
    /// - Throws: The failure of a look, unless the request follows the log, and comes again. Whoever
    ///   wants what there is must not take a part for the whole: the connection breaks.
    static func show(
        _ first: LogLook, _ query: LogQuery, isFramed: Bool, member: ArrayMember? = nil,
        look: (FencingToken?, LogStart, Duration) async throws -> LogLook,
        write: (ByteBuffer) async throws -> Void
    ) async throws {
        var page = LogPage(query: query, isFramed: isFramed, member: member)
        var last = first
        // The end of the output as it was early on; looked up when two looks have not reached it.
        var end: AttemptCursor?
        while true {
            let buffer = try page.buffer(of: last)
            if buffer.readableBytes > 0 { try await write(buffer) }
            if last.end != nil || page.isPast || Task.isCancelled { return }
            // A look at a member's output may have found a gap, and nothing else yet.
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
                // A copy may end before the log does.
                if newest.chunk.isCopy == last.chunk.isCopy { end = newest.cursor }
            } catch {
                guard query.follows else { throw error }
                return
            }
        }
    }
}

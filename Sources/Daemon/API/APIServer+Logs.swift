import Cluster
import ControlAPI
import Foundation
import HTTPTypes
import Hummingbird
import Model
import NIOCore

/// Output of tasks: from any node, in frames or plain, with or without waiting for more.
extension APIServer {
    func logs(_ request: Request, _ fragment: String) async throws -> Response {
        let id = try await resolve(fragment)
        var wanted = try LogQuery(request.uri.queryParameters)
        if let number = wanted.number, wanted.attempt == nil {
            wanted.attempt = try await token(ofAttempt: number, of: id)
        }
        let query = wanted
        let isFramed = request.headers[.accept]?.contains(APIPaths.frames) == true
        // The first look comes before the headers, so that its failure can be an error.
        let first = try await look(id, query, query.attempt, query.start, wait: .zero)
        let server = self
        return Response(
            status: .ok,
            headers: [
                .contentType: isFramed ? APIPaths.frames : "application/octet-stream"
            ],
            body: ResponseBody { writer in
                try await APIServer.show(first, query, isFramed: isFramed) {
                    try await server.look(id, query, $0, $1, wait: $2)
                } write: {
                    try await writer.write($0)
                }
                try await writer.finish(nil)
            })
    }

    /// The fencing token of an attempt that has begun, by its number.
    private func token(ofAttempt number: Int, of id: TaskID) async throws -> FencingToken {
        let attempts = try await driver.read { $0.task(id) }?.attempts ?? []
        // One that never ran has the number of the one before, and no output.
        guard let attempt = attempts.first(where: { $0.number == number && $0.started != nil })
        else {
            throw Refusal(
                .notFound,
                "task \(id) has no output for attempt \(number); list its attempts with: client "
                    + "status \(id)")
        }
        return attempt.token
    }

    /// Writes what one look after the other gives, until the request has had its fill.
    ///
    /// Who does not follow has it at the end of what there was, and does not run after a program that
    /// writes faster than anybody reads.
    ///
    /// - Throws: The failure of a look, unless the request follows the log, and comes again. Whoever
    ///   wants what there is must not take a part for the whole: the connection breaks.
    static func show(
        _ first: Look, _ query: LogQuery, isFramed: Bool,
        look: (FencingToken?, LogStart, Duration) async throws -> Look,
        write: (ByteBuffer) async throws -> Void
    ) async throws {
        var page = LogPage(query: query, isFramed: isFramed)
        var last = first
        // The end of the output as it was early on; looked up when two looks have not reached it.
        var end: AttemptCursor?
        while true {
            let buffer = try page.buffer(of: last)
            if buffer.readableBytes > 0 { try await write(buffer) }
            if last.end != nil || page.isPast || Task.isCancelled { return }
            if !query.follows, last.chunk.entries.isEmpty { return }
            let begin = last.cursor
            do {
                last = try await look(
                    begin.attempt, .at(begin.place), page.wait(atMost: APIPaths.silenceMax))
                guard !query.follows, !last.chunk.entries.isEmpty else { continue }
                if let end, begin.isAtLeast(end) { return }
                guard end?.attempt == nil else { continue }
                let newest = try await look(
                    query.number == nil ? nil : query.attempt, .lastLines(0, of: nil), .zero)
                // A copy may end before the log does.
                if newest.chunk.isCopy == last.chunk.isCopy { end = newest.cursor }
            } catch {
                guard query.follows else { throw error }
                return
            }
        }
    }

    /// What one look at a log gave.
    struct Look: Sendable {
        var chunk: LogChunk
        var cursor: AttemptCursor
        /// Whether output is missing before the chunk, or before what follows it.
        var hasGap: Bool
        /// Whether that is certain: a lost node may have had no more to tell than was read.
        var isGapCertain = true
        /// The task, once it has ended and all its output was read.
        var end: TaskStatus?
    }

    /// Looks at a log; whoever follows one that was lost with its node goes on with the next attempt.
    private func look(
        _ id: TaskID, _ query: LogQuery, _ wanted: FencingToken?, _ start: LogStart, wait: Duration
    ) async throws -> Look {
        do {
            return try await read(id, query, wanted, start, wait: wait)
        } catch let refusal as Refusal where refusal.code == .unavailable {
            guard let wanted, query.follows, query.number == nil,
                let next = try await driver.read({ $0.attempt(afterLost: wanted, of: id) })
            else { throw refusal }
            return Look(
                chunk: LogChunk(entries: [], next: .beginning, isEnd: false),
                cursor: AttemptCursor(attempt: next, place: .beginning), hasGap: true,
                isGapCertain: false)
        }
    }

    private func read(
        _ id: TaskID, _ query: LogQuery, _ wanted: FencingToken?, _ start: LogStart, wait: Duration
    ) async throws -> Look {
        let due = NodeDriver.now + wait
        guard
            case .log(let chunk, let attempt) = try await ask(
                .readLog(id, attempt: wanted, from: start, waitAtMost: wait))
        else { throw Refusal(.unavailable, "the log request got no response; try again") }
        let isGapCertain = chunk.hasGap(after: start)
        var gap = isGapCertain
        var next = AttemptCursor(attempt: attempt, place: chunk.next)
        guard attempt == nil || chunk.isEnd, query.number == nil else {
            return Look(
                chunk: chunk, cursor: next, hasGap: gap || chunk.isCut, isGapCertain: isGapCertain)
        }
        // Not begun, or this attempt is over: the task's end, or its next attempt, tells what follows.
        let left = max(.zero, due - NodeDriver.now)
        let status = try await driver.task(id, waitAtMost: left) { status in
            status.state.isTerminal
                || (attempt == nil ? status.started != nil : status.token != attempt)
        }
        guard let status else {
            throw Refusal(.notFound, "task \(id) was removed because its retention time ended")
        }
        // Said once, when the reader goes on or is done; until then it looks here again.
        if status.token != attempt || status.state.isTerminal { gap = gap || chunk.isCut }
        if status.token != attempt, status.token != nil {
            if attempt != nil || status.started != nil || status.state.isTerminal {
                next = AttemptCursor(attempt: status.token, place: .beginning)
            }
            return Look(chunk: chunk, cursor: next, hasGap: gap, isGapCertain: isGapCertain)
        }
        let end = status.state.isTerminal ? status : nil
        return Look(
            chunk: chunk, cursor: next, hasGap: gap, isGapCertain: isGapCertain, end: end)
    }
}

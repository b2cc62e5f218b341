import Cluster
import Model

/// The result of one log read.
struct LogLook: Sendable {
    var chunk: LogChunk
    var cursor: AttemptCursor
    /// Whether output is missing before or after this excerpt.
    var hasGap: Bool
    /// Whether a reported gap in the log is certain; if not, a lost node only may have had more
    /// output.
    var isGapCertain = true
    /// How many bytes of an array member's output are missing, according to its chunk's log.
    var missingBytes: UInt64 = 0
    /// The task, once it has ended and all its output was read.
    var end: TaskStatus?
    /// The attempt whose output ended because it was preempted, and the task that preempted it.
    var preemption: (attempt: FencingToken, task: TaskID)?
    /// The attempts whose programs are known to have started, if the cursor moved to another one.
    var started: [FencingToken]?
}

/// Reads the log of a task or of a chunk, from one attempt to the next.
struct LogSource: Sendable {
    let driver: NodeDriver
    let task: TaskID
    /// The array chunk being read, if any; its log outlives its table row.
    var chunk: ChunkID?

    /// How long to wait for a node to become reachable after it has reported an attempt's end.
    static let returnTimeMax: Duration = .seconds(15)

    /// The fencing token of a started attempt; `name` is the task's name in errors.
    func token(ofAttempt number: Int, name: String) async throws -> FencingToken {
        let attempts = try await status(waitAtMost: .zero) { _ in true }?.attempts ?? []
        // Skip attempts that never ran: they reuse the previous number and have no output.
        guard let attempt = attempts.first(where: { $0.number == number && $0.started != nil })
        else {
            throw Refusal(
                .notFound,
                "task \(name) has no output for attempt \(number); list its attempts with: client "
                    + "status \(name)")
        }
        return attempt.token
    }

    /// Reads one log excerpt, and returns it with its attempt's token; the token is `nil` if no
    /// attempt has run yet.
    func excerpt(
        of wanted: FencingToken?, from start: LogStart, wait: Duration = .zero
    ) async throws -> (chunk: LogChunk, attempt: FencingToken?) {
        let request: NodeRequest =
            chunk.map { .readChunkLog($0, attempt: wanted, from: start, waitAtMost: wait) }
            ?? .readLog(task, attempt: wanted, from: start, waitAtMost: wait)
        guard case .log(let chunk, let attempt) = try await driver.ask(request, audit: nil) else {
            throw Refusal(.unavailable, "the log request got no response; try again")
        }
        return (chunk, attempt)
    }

    /// Passes an attempt's log entries to `body`, up to the log's current end or until `body`
    /// returns `false`.
    func scan(
        _ attempt: FencingToken?, from start: LogStart = .at(.beginning),
        _ body: ([LogEntry]) -> Bool
    ) async throws {
        var (chunk, attempt) = try await excerpt(of: attempt, from: start)
        var end: LogCursor?
        while body(chunk.entries), !chunk.isEnd, !chunk.entries.isEmpty {
            if end == nil { end = try await excerpt(of: attempt, from: .end).chunk.next }
            if let end, chunk.next >= end { return }
            try Task.checkCancellation()
            (chunk, attempt) = try await excerpt(of: attempt, from: .at(chunk.next))
        }
    }

    /// Reads an attempt's log; if the log was lost with its node, a request with `follow` skips to
    /// the next attempt.
    func look(
        _ query: LogQuery, _ wanted: FencingToken?, _ start: LogStart, wait: Duration
    ) async throws -> LogLook {
        do {
            var look = try await read(query, wanted, start, wait: wait)
            if look.cursor.attempt != wanted {
                let attempts = try await status(waitAtMost: .zero) { _ in true }?.attempts
                look.started = attempts?.filter { $0.started != nil }.map(\.token)
            }
            return look
        } catch let refusal as Refusal where refusal.code == .unavailable {
            guard let wanted, query.follows, query.number == nil,
                let next = try await driver.read({ $0.attempt(afterLost: wanted, of: task) })
            else { throw refusal }
            return LogLook(
                chunk: LogChunk(entries: [], next: .beginning, isEnd: false),
                cursor: AttemptCursor(attempt: next, place: .beginning), hasGap: true,
                isGapCertain: false)
        }
    }

    /// Waits up to `limit` for `condition`, and returns the task's or chunk's status.
    func status(
        waitAtMost limit: Duration, until condition: @escaping @Sendable (TaskStatus) -> Bool
    ) async throws -> TaskStatus? {
        if let chunk { return try await driver.chunk(chunk, waitAtMost: limit, until: condition) }
        return try await driver.task(task, waitAtMost: limit, until: condition)
    }

    /// Rereads an ended attempt's log, since the last read may have come from a truncated copy.
    private func readRest(_ query: LogQuery, _ attempt: FencingToken?, _ start: LogStart)
        async throws -> LogLook
    {
        let due = NodeDriver.now + Self.returnTimeMax
        while true {
            let look = try await read(query, attempt, start, wait: .zero, isOver: true)
            guard look.chunk.isCopy, look.chunk.isCut, NodeDriver.now < due else { return look }
            try await Task.sleep(for: .milliseconds(250))
        }
    }

    private func read(
        _ query: LogQuery, _ wanted: FencingToken?, _ start: LogStart, wait: Duration,
        isOver: Bool = false
    ) async throws -> LogLook {
        let due = NodeDriver.now + wait
        let (chunk, attempt) = try await excerpt(of: wanted, from: start, wait: wait)
        let isGapCertain = chunk.hasGap(after: start)
        var look = LogLook(
            chunk: chunk, cursor: AttemptCursor(attempt: attempt, place: chunk.next),
            hasGap: isGapCertain, isGapCertain: isGapCertain)
        guard attempt == nil || chunk.isEnd, query.number == nil else {
            look.hasGap = look.hasGap || chunk.isCut
            return look
        }
        // No attempt is running, so wait until the task ends or is claimed again. Don't wait for
        // its program to start: nodes keep only a log's tail, so early output could be lost.
        var known = attempt
        if attempt == nil { known = try await self.status(waitAtMost: .zero) { _ in true }?.token }
        let goesOn: @Sendable (TaskStatus) -> Bool = { [known] in
            $0.state.isTerminal || $0.token != known || attempt == nil && $0.started != nil
        }
        let preemptor: @Sendable (TaskStatus) -> TaskID? = {
            $0.attempts.first { $0.token == attempt }?.preemptedFor
        }
        var status = try await status(waitAtMost: max(.zero, due - NodeDriver.now)) {
            goesOn($0) || preemptor($0) != nil
        }
        if let attempt, let task = status.flatMap(preemptor) {
            look.preemption = (attempt, task)
            // Report the preemption soon, but pause so the client does not busy-poll.
            let pause = min(max(.zero, due - NodeDriver.now), .seconds(1))
            status = try await self.status(waitAtMost: pause, until: goesOn)
        }
        guard let status else { throw Refusal.removed(self.chunk?.array ?? task) }
        if chunk.isCopy, chunk.entries.isEmpty, !chunk.isCut, !isOver, goesOn(status) {
            return try await readRest(query, attempt, start)
        }
        // Report a truncated log only once, at the next attempt or the task's end.
        if status.token != attempt || status.state.isTerminal {
            look.hasGap = look.hasGap || chunk.isCut
        }
        if status.token != attempt, status.token != nil {
            if attempt != nil || status.started != nil || status.state.isTerminal {
                look.cursor = AttemptCursor(attempt: status.token, place: .beginning)
            }
        } else if status.state.isTerminal {
            look.end = status
        }
        return look
    }
}

extension LogStart {
    /// Where a log ends at this moment.
    static let end = LogStart.lastLines(0, of: nil)
}

import Cluster
import Model

/// Turns looks at the log of a chunk of several members into looks at one member's output.
struct MemberLog: Sendable {
    private let member: ArrayMember
    private let source: LogSource
    private let query: LogQuery
    private var log: ChunkLog
    private var tail: LineTail?
    /// Where the log ended when a request that does not follow it began.
    private var limit: AttemptCursor?
    /// Whether the next look goes on from a cursor, which lies in the member's output.
    private var isResuming = true

    init(_ member: ArrayMember, _ source: LogSource, _ query: LogQuery) {
        self.member = member
        self.source = source
        self.query = query
        log = ChunkLog(memberCount: member.chunkSize, isResumed: true)
    }

    /// The look that the request begins with.
    mutating func first() async throws -> LogLook {
        let end = try await source.excerpt(of: query.attempt, from: .end)
        if !query.follows { limit = AttemptCursor(attempt: end.attempt, place: end.chunk.next) }
        guard var tail = LineTail(query.start) else {
            return try await look(query.attempt, query.start, wait: .zero)
        }
        var log = ChunkLog(memberCount: member.chunkSize)
        try await source.scan(end.attempt) { [member] entries in
            for entry in Self.output(of: member, in: log.read(entries)) { tail.count(entry) }
            return log.ends[member.position] == nil
        }
        self.tail = tail
        return try await look(end.attempt, .at(.beginning), wait: .zero, keepsTail: true)
    }

    /// Reads on until the member has output or has ended, or the log has no more.
    mutating func look(
        _ attempt: FencingToken?, _ start: LogStart, wait: Duration, keepsTail: Bool = false
    ) async throws -> LogLook {
        guard case .at(let place) = start else {
            return try await source.look(query, attempt, start, wait: wait)
        }
        if place == .beginning {
            log = ChunkLog(memberCount: member.chunkSize)
            isResuming = false
            if !keepsTail { tail = nil }
        }
        let due = NodeDriver.now + wait
        var cursor = AttemptCursor(attempt: attempt, place: place)
        while true {
            let left = max(.zero, due - NodeDriver.now)
            let whole = try await source.look(query, cursor.attempt, .at(cursor.place), wait: left)
            let look = try await narrow(whole)
            cursor = look.cursor
            let isDone = limit.map(cursor.isAtLeast) ?? (left == .zero)
            if !look.chunk.entries.isEmpty || look.hasGap || look.chunk.isEnd || isDone
                || whole.chunk.entries.isEmpty || Task.isCancelled
            {
                return look
            }
        }
    }

    /// Leaves the member's part of a look, and ends the reading with the member.
    private mutating func narrow(_ whole: LogLook) async throws -> LogLook {
        let wasResuming = isResuming
        isResuming = false
        let events = log.read(whole.chunk.entries)
        var look = whole
        look.chunk.entries = Self.output(of: member, in: events).flatMap {
            tail?.lines(of: $0) ?? [$0]
        }
        let trace = MemberTrace(of: member.position, in: log)
        // Other members' missing output is no gap in this one's.
        let isCut = whole.hasGap && !whole.isGapCertain && log.ends[member.position] == nil
        for case .missing(member.position, let size) in events { look.missingBytes += size }
        look.isGapCertain = look.missingBytes > 0 || wasResuming && whole.isGapCertain
        look.hasGap = look.isGapCertain || isCut
        // A cursor at the beginning of a log leads on to a newer attempt.
        if case .ended = trace, whole.cursor.place != .beginning {
            look.chunk.isEnd = true
            if query.number == nil, look.end == nil {
                let chunk = try await source.driver.chunk(member.chunk)
                if chunk.token == whole.cursor.attempt, chunk.state != .queued { look.end = chunk }
            }
        }
        look.end = look.end.map { member.status(in: $0, trace: trace) }
        return look
    }

    /// The member's output, and what the container says for itself, which concerns all members.
    private static func output(of member: ArrayMember, in events: [ChunkLog.Event]) -> [LogEntry] {
        events.compactMap { event in
            switch event {
            case .output(member.position, let entry), .diagnostic(let entry): entry
            default: nil
            }
        }
    }
}

extension ArrayMember {
    /// Its status, with what its chunk's log says about it; the end of the log usually says it.
    func status(in task: TaskStatus, _ driver: NodeDriver) async -> TaskStatus {
        guard sharesChunk, task.started != nil else { return status(in: task, trace: .unknown) }
        let source = LogSource(driver: driver, task: task.id, chunk: chunk)
        var trace = MemberTrace.unknown
        for start in [LogStart.newest(after: .beginning), .at(.beginning)] {
            var log = ChunkLog(memberCount: chunkSize, isResumed: true)
            var started: WallTime?
            // The chunk's result stands without its log.
            try? await source.scan(task.token, from: start) { entries in
                for case .started(position, let time) in log.read(entries) { started = time }
                return log.ends[position] == nil
            }
            trace = MemberTrace(of: position, in: log, started: started)
            if trace.isCertain { break }
        }
        return status(in: task, trace: trace)
    }
}

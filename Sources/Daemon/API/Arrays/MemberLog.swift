import Cluster
import Model

/// Filters a chunk's log down to the output of one of its array members.
struct MemberLog: Sendable {
    private let member: ArrayMember
    private let source: LogSource
    private let query: LogQuery
    private var log: ChunkLog
    private var tail: LineTail?
    /// Where a request without `follow` stops: the log's end when the request began.
    private var limit: AttemptCursor?
    /// Whether the next read resumes from a cursor inside the array member's output.
    private var isResuming = true

    init(_ member: ArrayMember, _ source: LogSource, _ query: LogQuery) {
        self.member = member
        self.source = source
        self.query = query
        log = ChunkLog(memberCount: member.chunkSize, isResumed: true)
    }

    /// Performs the request's first read.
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

    /// Reads until the array member has output or ends, or the log is exhausted.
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

    /// Filters a read of a chunk's log to one array member's output, ending when that member ends.
    private mutating func narrow(_ whole: LogLook) async throws -> LogLook {
        let wasResuming = isResuming
        isResuming = false
        let events = log.read(whole.chunk.entries)
        var look = whole
        look.chunk.entries = Self.output(of: member, in: events).flatMap {
            tail?.lines(of: $0) ?? [$0]
        }
        let trace = MemberTrace(of: member.position, in: log)
        // Report a gap only if it may affect this array member's output, not just its neighbours'.
        let isCut = whole.hasGap && !whole.isGapCertain && log.ends[member.position] == nil
        for case .missing(member.position, let size) in events { look.missingBytes += size }
        look.isGapCertain = look.missingBytes > 0 || wasResuming && whole.isGapCertain
        look.hasGap = look.isGapCertain || isCut
        // End the stream when the array member ends, unless the cursor moved to a newer attempt.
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

    /// The array member's output, plus the container's diagnostics, which concern the whole chunk.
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
    /// The array member's status, refined from its chunk's log; the log's tail usually suffices.
    func status(in task: TaskStatus, _ driver: NodeDriver) async -> TaskStatus {
        guard sharesChunk, task.started != nil else { return status(in: task, trace: .unknown) }
        let source = LogSource(driver: driver, task: task.id, chunk: chunk)
        var trace = MemberTrace.unknown
        for start in [LogStart.newest(after: .beginning), .at(.beginning)] {
            var log = ChunkLog(memberCount: chunkSize, isResumed: true)
            var started: WallTime?
            // If the log is unreadable, fall back on the chunk's result.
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

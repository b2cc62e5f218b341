import Cluster
import ControlAPI
import Foundation
import Model

/// Turns the log of an ended chunk into frames: each member's output, then its end, in order.
struct ChunkPage {
    private let status: TaskStatus
    private let chunk: ChunkSpec
    private let query: LogQuery
    /// The log parser; `nil` for a one-member chunk, whose log is plain output.
    private var log: ChunkLog?
    /// One tail per member, if only the last lines are wanted.
    private var tails: [LineTail] = []
    /// The position of the first member whose end was not sent.
    private var current = 0
    /// The current member's output not yet framed.
    private var pending: [LogEntry] = []
    private var frames: [LogFrame] = []
    private var isLogWhole = true

    /// Creates the page of a chunk; `nil` for other tasks.
    init?(_ status: TaskStatus, _ query: LogQuery) {
        guard let chunk = status.spec.chunk else { return nil }
        self.status = status
        self.chunk = chunk
        self.query = query
        log = chunk.hasSeveralMembers ? ChunkLog(memberCount: chunk.indices.count) : nil
    }

    var id: ChunkID { ChunkID(array: chunk.array, number: chunk.number) }

    /// Reads the log once to count each member's lines, if only the last ones are wanted.
    mutating func countLines(in source: LogSource) async throws {
        guard let tail = LineTail(query.start) else { return }
        var tails = Array(repeating: tail, count: chunk.indices.count)
        var log = log
        try await source.scan(status.token) { entries in
            for case .output(let position, let entry) in Self.events(entries, &log) {
                tails[position].count(entry)
            }
            return true
        }
        self.tails = tails
    }

    /// Converts the log's next excerpt, which was read from `start`, to frames.
    mutating func frames(of excerpt: LogChunk, from start: LogStart) -> [LogFrame] {
        // A multi-member log records its own gaps.
        if log == nil, excerpt.hasGap(after: start) { noteGap(LogPage.gapNotice, at: 0) }
        for event in Self.events(excerpt.entries, &log) {
            switch event {
            case .output(let position, let entry):
                endMembers(before: position)
                pending += tails.isEmpty ? [entry] : tails[position].lines(of: entry)
            case .diagnostic(let entry): pending.append(entry)
            case .missing(let position, let size):
                endMembers(before: position)
                let index = chunk.indices[position]
                noteGap(LogPage.gapNotice(ofMember: index, sizeBytes: size), at: position)
            case .started, .ended: break
            }
        }
        if excerpt.isCut { noteGap(LogPage.doubtNotice, at: current) }
        return take()
    }

    /// The last frames; `failure` says why the rest of the log could not be read.
    mutating func finish(failure: String?) -> [LogFrame] {
        if let failure {
            let notice = "the output of indices \(chunk.indices) is incomplete: \(failure)"
            noteGap(notice, at: current)
            // Members missing from a partial log may still have run.
            isLogWhole = false
        }
        endMembers(before: chunk.indices.count)
        frames.append(
            LogFrame(cursor: ArrayLog.cursor(after: chunk.number), chunkEnd: chunk.number))
        return take()
    }

    private static func events(_ entries: [LogEntry], _ log: inout ChunkLog?) -> [ChunkLog.Event] {
        log?.read(entries) ?? entries.map { .output(position: 0, $0) }
    }

    private mutating func endMembers(before end: Int) {
        while current < end {
            flush()
            let member = ArrayMember(
                chunk: id, index: chunk.indices[current], position: current,
                chunkSize: chunk.indices.count)
            var trace = log.map { MemberTrace(of: current, in: $0) } ?? .unknown
            if trace == .notStarted, !isLogWhole { trace = .unknown }
            let result = member.status(in: status, trace: trace)
            let view = MemberEndView(
                state: RunState(result.state.rawValue), exitCode: result.exit?.code,
                reason: result.reason)
            frames.append(LogFrame(member: member.index, memberEnd: view))
            current += 1
        }
    }

    private mutating func noteGap(_ notice: String, at position: Int) {
        flush()
        frames.append(LogFrame(notice: notice, hasGap: true, member: chunk.indices[position]))
    }

    private mutating func flush() {
        let wanted = query.filter.apply(to: pending).kept
        pending = []
        for run in LogPage.runs(of: wanted, areTimed: query.hasTimes) {
            var frame = LogFrame(run)
            frame.member = chunk.indices[current]
            frames.append(frame)
        }
    }

    private mutating func take() -> [LogFrame] {
        if !pending.isEmpty { flush() }
        defer { frames = [] }
        return frames
    }
}

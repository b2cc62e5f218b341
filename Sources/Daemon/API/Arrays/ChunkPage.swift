import Cluster
import ControlAPI
import Foundation
import Model

/// Turns an ended chunk's log into frames: each array member's output, then its outcome.
struct ChunkPage {
    private let status: TaskStatus
    private let chunk: ChunkSpec
    private let query: LogQuery
    /// The log parser; `nil` for a one-member chunk, whose log is plain output.
    private var log: ChunkLog?
    /// A filter for each array member's last lines; empty unless the request asks for a tail.
    private var tails: [LineTail] = []
    /// The position in the chunk of the first array member whose outcome has not been sent.
    private var current = 0
    /// The current array member's output that is not yet encoded as frames.
    private var pending: [LogEntry] = []
    private var frames: [LogFrame] = []
    private var isLogWhole = true

    /// Prepares to convert a chunk's log; `nil` if the task is not a chunk.
    init?(_ status: TaskStatus, _ query: LogQuery) {
        guard let chunk = status.spec.chunk else { return nil }
        self.status = status
        self.chunk = chunk
        self.query = query
        log = chunk.hasSeveralMembers ? ChunkLog(memberCount: chunk.indices.count) : nil
    }

    var id: ChunkID { ChunkID(array: chunk.array, number: chunk.number) }

    /// Reads the log once to count each array member's lines, if the request asks for a tail.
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
        // Check for log gaps only if the chunk has one array member: larger chunks' logs record
        // their own gaps.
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

    /// The chunk's final frames; `failure` says why the rest of its log could not be read.
    mutating func finish(failure: String?) -> [LogFrame] {
        if let failure {
            let notice = "the output of indices \(chunk.indices) is incomplete: \(failure)"
            noteGap(notice, at: current)
            // Array members missing from a partial log may still have run.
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

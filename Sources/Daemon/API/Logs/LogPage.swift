import ControlAPI
import Foundation
import Model
import NIOCore

/// Encodes log reads as frames or plain bytes, and detects when the request is satisfied.
struct LogPage {
    let query: LogQuery
    let isFramed: Bool
    /// The array member whose log this is, if any.
    private let member: ArrayMember?
    /// Whether all requested output was read.
    private(set) var isPast = false
    private var isCopyTold = false
    /// The last attempt whose preemption was reported.
    private var toldPreemption: FencingToken?
    /// How many `tail` lines remain to be sent; `nil` when following.
    private var linesLeft: Int?
    /// The attempt being read.
    private var attempt: FencingToken?
    /// Whether the client may have output of that attempt.
    private var hasOutput: Bool

    private static let gapCauses =
        "it was rotated out before it was read, the node's disk was full, or it was never copied"
    static let gapNotice = "some output is missing here: \(gapCauses)"
    static let doubtNotice =
        "a node was lost here; any later output that the task wrote on it is missing"
    static let copyNotice =
        "the node that has the output is not responding; showing the end of the log from copies "
        + "on other nodes"

    /// The notice that `sizeBytes` of an array member's output are missing.
    static func gapNotice(ofMember index: UInt32, sizeBytes: UInt64) -> String {
        "some output of member \(index) is missing (\(sizeBytes) bytes): \(gapCauses)"
    }

    init(query: LogQuery, isFramed: Bool, member: ArrayMember? = nil) {
        self.member = member
        self.query = query
        self.isFramed = isFramed
        (attempt, hasOutput) = (query.attempt, query.attempt != nil)
        if !query.follows, case .lastLines(let count, _) = query.start { linesLeft = Int(count) }
    }

    /// Encodes the result of one log read as bytes of the HTTP reply.
    mutating func buffer(of look: LogLook) throws -> ByteBuffer {
        let (look, wasCut) = withoutLaterLines(look)
        let (entries, isNewer) = query.filter.apply(to: look.chunk.entries)
        isPast =
            isNewer || wasCut || query.isPast && look.chunk.entries.isEmpty
            || query.number != nil && look.chunk.isEnd
        var buffer = ByteBuffer()
        guard isFramed else {
            for entry in entries { buffer.writeBytes(entry.bytes) }
            return buffer
        }
        for notice in notices(of: look) { try buffer.write(json: notice) }
        let runs = LogPage.runs(of: entries, areTimed: query.hasTimes)
        let isNewAttempt = runsAgain(look)
        for (index, run) in runs.enumerated() {
            let isLast = index == runs.count - 1
            var frame = LogFrame(run)
            frame.cursor = isLast && !isNewAttempt ? look.cursor.text : nil
            try buffer.write(json: frame)
        }
        if query.follows, let (stopped, task) = look.preemption, stopped != toldPreemption {
            toldPreemption = stopped
            let notice = "the task was preempted for \(task), and runs again when there is room"
            try buffer.write(json: LogFrame(notice: notice))
            // Send a cursor, which makes the client print the notice now.
            if !isNewAttempt { try buffer.write(json: LogFrame(cursor: look.cursor.text)) }
        }
        if isNewAttempt {
            // Announce the new attempt even without output: after a reconnect, the previous
            // attempt's log may be gone.
            try buffer.write(json: LogFrame(cursor: look.cursor.text, isNewAttempt: true))
        }
        if let end = look.end {
            try buffer.write(json: LogFrame(end: TaskView(end).naming(member)))
        } else if isPast {
            try buffer.write(json: LogFrame(isPast: true))
        }
        return buffer.takeLines()
    }

    /// Drops lines written after the `tail` lines were counted.
    private mutating func withoutLaterLines(_ look: LogLook) -> (LogLook, wasCut: Bool) {
        guard var left = linesLeft else { return (look, false) }
        var look = look
        var place = look.chunk.begin
        let kept = look.chunk.entries.prefix { entry in
            let isCounted = query.filter.stream == nil || entry.stream == query.filter.stream
            guard left > 0 || !isCounted else { return false }
            place = LogCursor(segment: look.chunk.next.segment, offset: entry.endOffset)
            if isCounted, entry.bytes.last == UInt8(ascii: "\n") { left -= 1 }
            return true
        }
        linesLeft = left
        guard kept.count < look.chunk.entries.count else { return (look, false) }
        look.chunk.entries = Array(kept)
        look.cursor.place = place
        return (look, true)
    }

    /// Follows the cursor, and returns whether it has passed an attempt whose program ran.
    ///
    /// A node that lacks a volume or an input gives up its attempt before the program starts.
    private mutating func runsAgain(_ look: LogLook) -> Bool {
        guard let next = look.cursor.attempt else { return false }
        let (last, hadOutput) = (attempt, hasOutput)
        attempt = next
        hasOutput =
            next == last && hadOutput
            || !look.chunk.entries.isEmpty && look.cursor.place != .beginning
        guard let last, next != last else { return false }
        return hadOutput || look.started?.contains { last <= $0 && $0 < next } != false
    }

    private mutating func notices(of look: LogLook) -> [LogFrame] {
        var notices: [LogFrame] = []
        if look.chunk.isCopy, !isCopyTold { notices.append(LogFrame(notice: LogPage.copyNotice)) }
        isCopyTold = look.chunk.isCopy
        if look.hasGap {
            var notice = look.isGapCertain ? LogPage.gapNotice : LogPage.doubtNotice
            if let member, look.missingBytes > 0 {
                notice = LogPage.gapNotice(ofMember: member.index, sizeBytes: look.missingBytes)
            }
            notices.append(LogFrame(notice: notice, hasGap: true))
        }
        return notices
    }

    /// Merges adjacent entries of a stream, since a frame's overhead would exceed a single line's
    /// size.
    static func runs(of entries: [LogEntry], areTimed: Bool) -> [LogEntry] {
        var runs: [LogEntry] = []
        for entry in entries {
            if let last = runs.last, last.stream == entry.stream,
                !areTimed || last.time == entry.time
            {
                runs[runs.count - 1].bytes += entry.bytes
            } else {
                runs.append(entry)
            }
        }
        return runs
    }
}

extension LogFrame {
    /// A frame for merged output of one stream.
    init(_ run: LogEntry) {
        self.init(
            stream: run.stream == .stderr ? "stderr" : "stdout", time: Quantities.text(run.time),
            data: Data(run.bytes))
    }
}

/// Parses the log of a chunk with several array members, as `magpie-chunk` frames it.
///
/// It reads incrementally and buffers at most one line. It detects gaps: each line has a checksum,
/// and each piece of output has its offset in the array member's output.
package struct ChunkLog: Sendable {
    /// What the log says about an array member, identified by its position in the chunk.
    package enum Event: Hashable, Sendable {
        /// The array member has started.
        case started(position: Int, at: WallTime)
        /// The array member wrote these bytes; reading can resume at the log entry's `endOffset`.
        case output(position: Int, LogEntry)
        /// A gap: this many bytes of the array member's output are missing from the log here.
        case missing(position: Int, sizeBytes: UInt64)
        /// The array member has ended. After a gap in the log, this event may arrive after the
        /// events of later array members.
        case ended(position: Int, End)
        /// An error message of the container runtime or of `magpie-chunk`.
        case diagnostic(LogEntry)
    }

    /// How an array member ended.
    package struct End: Hashable, Sendable {
        /// Why an array member ended; the raw values are written to the chunk's log.
        package enum Cause: UInt8, Sendable {
            /// The array member exited, or could not be started.
            case exited
            /// The array member reached its timeout.
            case timedOut
            /// The array member failed after the OOM killer ended one of its processes.
            case outOfMemory
            /// The chunk was stopped while this array member ran.
            case stopped
        }

        /// The exit code, or 128 plus the fatal signal.
        package var exitCode: Int32
        /// Why the array member ended.
        package var cause: Cause
        /// The start time.
        package var started: WallTime
        /// The end time.
        package var ended: WallTime
        /// The bytes written to stdout and stderr.
        package var outputSizeBytes: UInt64

        /// Whether the array member exited with code 0.
        package var isSuccess: Bool { exitCode == 0 && cause == .exited }
    }

    /// Each array member's outcome, by position in the chunk; `nil` until it is read from the log.
    package private(set) var ends: [End?]
    /// The position of the array member that started last; `nil` once its exit has been read.
    package private(set) var running: Int?
    /// The paths in `/work` of files that one array member wrote and a later one overwrote.
    package private(set) var overwritten: [[UInt8]] = []

    /// The most overwritten paths that `magpie-chunk` reports.
    private static let overwrittenMax = 64

    private var lines = ChunkLogLines()
    /// How many bytes of each array member's output were reported, gaps included.
    private var reportedSizes: [UInt64]
    /// The position of the first array member whose missing output counts as a gap; earlier members
    /// ran before the point at which reading began.
    private var firstExpected: Int?

    /// Prepares to read a log.
    ///
    /// - Parameters:
    ///   - memberCount: The size of the chunk.
    ///   - isResumed: Whether the reading skips the beginning on purpose, which is then not missing.
    package init(memberCount: Int, isResumed: Bool = false) {
        ends = Array(repeating: nil, count: memberCount)
        reportedSizes = Array(repeating: 0, count: memberCount)
        firstExpected = isResumed ? nil : 0
    }

    /// Reads the next entries of the container's log.
    package mutating func read(_ entries: [LogEntry]) -> [Event] {
        var events: [Event] = []
        for entry in entries {
            guard entry.stream == .stdout else {
                events.append(.diagnostic(entry))
                continue
            }
            for line in lines.read(entry.bytes) {
                for record in ChunkLogRecord.all(in: line, endOffset: entry.endOffset)
                where record.position < ends.count {
                    apply(record, &events)
                }
            }
        }
        return events
    }

    private mutating func apply(_ record: ChunkLogRecord, _ events: inout [Event]) {
        let position = record.position
        switch record.content {
        case .overwritten(let path):
            if overwritten.count < Self.overwrittenMax { overwritten.append(path) }
        case _ where ends[position] != nil: break
        case .start(let time):
            firstExpected = firstExpected ?? position
            running = position
            events.append(.started(position: position, at: time))
        case .output(let entry, let offset):
            guard offset >= reportedSizes[position] else { return }
            skip(to: offset, of: position, &events)
            firstExpected = firstExpected ?? position
            running = position
            reportedSizes[position] += UInt64(entry.bytes.count)
            events.append(.output(position: position, entry))
        case .end(let end):
            skip(to: end.outputSizeBytes, of: position, &events)
            ends[position] = end
            if running == position { running = nil }
            events.append(.ended(position: position, end))
        }
    }

    private mutating func skip(to offset: UInt64, of position: Int, _ events: inout [Event]) {
        guard offset > reportedSizes[position] else { return }
        if let firstExpected, position >= firstExpected {
            events.append(.missing(position: position, sizeBytes: offset - reportedSizes[position]))
        }
        reportedSizes[position] = offset
    }
}

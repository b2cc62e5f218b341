import Model

/// Reads a container's log, whose segment files use the Kubernetes (CRI) log format.
///
/// Each record is a line `TIME STREAM TAG TEXT`. Tag `F` ends a line of output, and `P` marks a
/// partial line. Rotation renames `log` to `log.N`; a cursor holds the segment's number, so it
/// survives rotation. No lock is needed: a read detects a concurrent rotation and retries.
struct LogReader {
    let files: any LogFiles

    /// Which segments there are at one moment.
    struct Segments: Equatable {
        /// The rotated segments that are still kept, in order.
        var rotated: [UInt32]
        /// The segment that the monitor writes, or will write when it opens the next file.
        var current: UInt32 { rotated.last.map { $0 &+ 1 } ?? 0 }
    }

    /// How often a read is retried because of a concurrent rotation.
    private static let triesMax = 16

    /// Which segments there are now.
    var segments: Segments {
        Segments(rotated: files.names.compactMap(LogReader.rotatedSegment).sorted())
    }

    /// The size of all segments.
    var sizeBytes: UInt64 {
        files.names.filter(LogReader.isSegment).reduce(0) { $0 + (files.size(of: $1) ?? 0) }
    }

    /// Whether a file of this name is a segment.
    static func isSegment(_ name: String) -> Bool { name == "log" || rotatedSegment(name) != nil }

    private static func rotatedSegment(_ name: String) -> UInt32? {
        name.hasPrefix("log.") ? UInt32(name.dropFirst(4)) : nil
    }

    /// Whether the program has ended, and nothing more will be written.
    var hasEnded: Bool { files.size(of: "ended") != nil }

    /// The name of a segment's file.
    func name(of segment: UInt32, in segments: Segments) -> String {
        segment == segments.current ? "log" : "log.\(segment)"
    }

    /// Reads as many whole records from `start` as fit in a `LogChunk`.
    ///
    /// `isOver` means that the program has ended, even if the log has no end marker.
    func read(from start: LogStart, isOver: Bool = false) -> LogChunk {
        // Check the end marker first, so that the read sees all output written before it.
        let hasEnded = isOver || self.hasEnded
        switch start {
        case .at(let cursor):
            return read(at: cursor, hasEnded)
        case .lastLines(let count, let stream):
            return read(at: place(ofLastLines: count, of: stream), hasEnded)
        case .newest(let cursor):
            return read(at: max(cursor, place(bytesBeforeEnd: LogStart.newestSizeBytes)), hasEnded)
        }
    }

    private func read(at cursor: LogCursor, _ hasEnded: Bool) -> LogChunk {
        var chunk = LogChunk(entries: [], begin: cursor, next: cursor, isEnd: false)
        for _ in 0..<LogReader.triesMax {
            let segments = self.segments
            moveIntoKept(&chunk, segments)
            let isCurrent = chunk.next.segment == segments.current
            let part = records(
                of: name(of: chunk.next.segment, in: segments), from: chunk.next.offset)
            // `log` was rotated, or the oldest segment was deleted: retry.
            if isCurrent ? self.segments != segments : part == nil { continue }
            if let part {
                if part.begin > chunk.next.offset {
                    chunk.begin = LogCursor(segment: chunk.next.segment, offset: part.begin)
                }
                chunk.entries = part.entries
                chunk.next.offset = part.end
            }
            if isCurrent {
                chunk.isEnd = hasEnded && part?.isCut != true
                return chunk
            }
            if !chunk.entries.isEmpty || part?.isCut == true
                || isStillWritten(chunk.next.segment, hasEnded, segments)
            {
                return chunk
            }
            chunk.next = LogCursor(segment: chunk.next.segment + 1, offset: 0)
        }
        return chunk
    }

    /// Moves a cursor in a missing segment to the next segment that exists.
    private func moveIntoKept(_ chunk: inout LogChunk, _ segments: Segments) {
        let wanted = chunk.next.segment
        guard wanted != segments.current, !segments.rotated.contains(wanted) else { return }
        let oldest = segments.rotated.first { $0 > wanted } ?? segments.current
        chunk.next = LogCursor(segment: oldest, offset: 0)
        chunk.begin = chunk.next
    }

    /// Whether `segment` was just rotated, and conmon has not yet switched to the next file.
    private func isStillWritten(
        _ segment: UInt32, _ hasEnded: Bool, _ segments: Segments
    ) -> Bool {
        segment + 1 == segments.current && !hasEnded && files.size(of: "log") == nil
    }

    // MARK: Records

    /// Whole records of one segment.
    struct Part {
        var entries: [LogEntry] = []
        /// The offset at which the read began, after skipping any file hole.
        var begin: UInt64
        var end: UInt64
        /// Whether the segment has more records after these.
        var isCut = false
    }

    /// Reads a segment's whole records from `offset`.
    ///
    /// - Returns: `nil` when the segment can't be opened.
    private func records(of name: String, from offset: UInt64) -> Part? {
        guard let file = files.open(name) else { return nil }
        let start = file.firstRecord(from: offset)
        var part = Part(begin: start, end: start)
        let limit = LogChunk.sizeBytesMax / 2
        guard let bytes = file.read(offset: start, limit: limit) else { return nil }
        var begin = 0
        while let end = bytes[begin...].firstIndex(of: UInt8(ascii: "\n")) {
            let line = bytes[begin..<end]
            // Skip a line that starts with zeros: it is a small file hole.
            if let tear = line.first == 0 ? end + 1 : LogGap.tear(in: line, offset: start) {
                // End the excerpt here: a gap may precede an excerpt, but not lie inside it.
                guard part.entries.isEmpty else {
                    (part.end, part.isCut) = (start + UInt64(begin), true)
                    return part
                }
                (begin, part.begin) = (tear, start + UInt64(tear))
                continue
            }
            begin = end + 1
            guard var entry = LogReader.entry(line) else { continue }
            entry.endOffset = start + UInt64(begin)
            part.entries.append(entry)
        }
        // If a full buffer holds no complete record, it is garbage; skip it to make progress.
        part.isCut = bytes.count == limit
        if part.isCut, begin == 0 { begin = bytes.count }
        part.end = start + UInt64(begin)
        return part
    }

    static func entry(_ line: ArraySlice<UInt8>) -> LogEntry? {
        let parts = line.split(
            separator: UInt8(ascii: " "), maxSplits: 3, omittingEmptySubsequences: false)
        // Skip partial lines: `LogHead` may have written a note across the cursor's position.
        guard parts.count == 4, parts[1].starts(with: "std".utf8) else { return nil }
        let stream: LogStream = parts[1].elementsEqual("stderr".utf8) ? .stderr : .stdout
        let isWhole = parts[2].first == UInt8(ascii: "F")
        return LogEntry(
            stream: stream, time: LogTime.parse(String(decoding: parts[0], as: UTF8.self)),
            bytes: Array(parts[3]) + (isWhole ? [UInt8(ascii: "\n")] : []))
    }

    static let blockSizeBytes = 64 << 10
}

extension LogReader {
    /// Reads a log in the folder where its monitor writes it.
    init(directory: String) { self.init(files: LogFolder(directory: directory)) }
}

import Model

/// Finds the cursor a given number of lines or bytes before a log's end.
extension LogReader {
    /// The cursor at which the last `count` lines of `stream` begin; a `nil` stream selects both
    /// stdout and stderr.
    ///
    /// Segments are read backwards, so the cost depends only on how much is shown.
    func place(ofLastLines count: UInt32, of stream: LogStream?) -> LogCursor {
        var counter = LineCounter(left: count, stream: stream)
        return firstPlaceBackwards { name, size in
            files.open(name).flatMap { counter.count(backwardsIn: $0, size: size) }
        }
    }

    /// The cursor of a record about `bytesBeforeEnd` before the log's end.
    func place(bytesBeforeEnd: UInt64) -> LogCursor {
        var left = bytesBeforeEnd
        return firstPlaceBackwards { name, size in
            if size > left { return recordBegin(in: name, notBefore: size - left) }
            left -= size
            return nil
        }
    }

    /// Calls `find` on each segment, newest first, and returns the first match as a cursor; with no
    /// match, returns the start of the log.
    private func firstPlaceBackwards(_ find: (_ name: String, _ size: UInt64) -> UInt64?)
        -> LogCursor
    {
        let segments = self.segments
        var oldest = segments.current
        for segment in (segments.rotated + [segments.current]).reversed() {
            let name = name(of: segment, in: segments)
            // The monitor may not have created the newest segment yet.
            guard let size = files.size(of: name) else { continue }
            if let offset = find(name, size) { return LogCursor(segment: segment, offset: offset) }
            oldest = segment
        }
        return LogCursor(segment: oldest, offset: 0)
    }

    private func recordBegin(in name: String, notBefore offset: UInt64) -> UInt64 {
        // Start one byte early, in case a record begins exactly at `offset`.
        let begin = offset > 0 ? offset - 1 : 0
        let block = files.open(name)?.read(offset: begin, limit: LogReader.blockSizeBytes)
        guard offset > 0, let end = block?.firstIndex(of: UInt8(ascii: "\n")) else {
            return offset
        }
        return begin + UInt64(end) + 1
    }
}

/// Counts lines from a log's end.
private struct LineCounter {
    /// How many lines are still to be counted.
    var left: UInt32
    /// The stream whose lines count; `nil` for both stdout and stderr.
    let stream: LogStream?
    private var isFirst = true

    init(left: UInt32, stream: LogStream?) {
        self.left = left
        self.stream = stream
    }

    /// Counts one segment's lines backwards from its end.
    ///
    /// - Returns: The offset at which the wanted lines begin; `nil` if the segment has too few.
    mutating func count(backwardsIn file: any LogFile, size: UInt64) -> UInt64? {
        // The tail of a record whose start has not been read yet.
        var head: [UInt8] = []
        var place = size
        while place > 0 {
            let length = min(place, UInt64(LogReader.blockSizeBytes))
            place -= length
            guard let block = file.read(offset: place, limit: Int(length)) else { return nil }
            // Skip the hole: only the log's kept head can precede it.
            if block.first == 0, block.last == 0, !block.contains(UInt8(ascii: "\n")) {
                (place, head) = (min(place, LogHead.sizeBytesMax), [])
                continue
            }
            let bytes = block + head
            var end = bytes.count
            while let newline = bytes[..<end].dropLast().lastIndex(of: UInt8(ascii: "\n")) {
                if isEnough(after: bytes[(newline + 1)..<end]) { return place + UInt64(end) }
                end = newline + 1
            }
            // Discard data too long to be a record, to bound memory use.
            head = end > LogChunk.sizeBytesMax ? [] : Array(bytes[..<end])
        }
        return isEnough(after: head[...]) ? UInt64(head.count) : nil
    }

    /// Counts the next record, going backwards.
    ///
    /// - Returns: Whether the record is past the requested number of lines.
    private mutating func isEnough(after record: ArraySlice<UInt8>) -> Bool {
        guard record.last == UInt8(ascii: "\n"), let entry = LogReader.entry(record.dropLast())
        else { return false }
        guard stream == nil || entry.stream == stream else { return false }
        let endsLine = entry.bytes.last == UInt8(ascii: "\n")
        defer { isFirst = false }
        guard endsLine || isFirst else { return false }
        guard left > 0 else { return true }
        left -= 1
        return false
    }
}

import Model

/// Where the end of a log begins: so many lines, or so many bytes, before it ends.
extension LogReader {
    /// The place from which on `count` lines follow, of one stream or of both.
    ///
    /// Segments are read from their ends, so that the cost depends on what is shown.
    func place(ofLastLines count: UInt32, of stream: LogStream?) -> LogCursor {
        var counter = LineCounter(left: count, stream: stream)
        return firstPlaceBackwards { name, size in
            files.open(name).flatMap { counter.count(backwardsIn: $0, size: size) }
        }
    }

    /// The place some bytes before the end, at the beginning of a record.
    func place(bytesBeforeEnd: UInt64) -> LogCursor {
        var left = bytesBeforeEnd
        return firstPlaceBackwards { name, size in
            if size > left { return recordBegin(in: name, notBefore: size - left) }
            left -= size
            return nil
        }
    }

    /// The first offset that is found in a segment, newest first; else the log's beginning.
    private func firstPlaceBackwards(_ find: (_ name: String, _ size: UInt64) -> UInt64?)
        -> LogCursor
    {
        let segments = self.segments
        var oldest = segments.current
        for segment in (segments.rotated + [segments.current]).reversed() {
            let name = name(of: segment, in: segments)
            // Without a file: the monitor has not opened the newest one yet.
            guard let size = files.size(of: name) else { continue }
            if let offset = find(name, size) { return LogCursor(segment: segment, offset: offset) }
            oldest = segment
        }
        return LogCursor(segment: oldest, offset: 0)
    }

    private func recordBegin(in name: String, notBefore offset: UInt64) -> UInt64 {
        // One byte earlier: a record may begin right here.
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
    /// Whose lines count; `nil` for both.
    let stream: LogStream?
    private var isFirst = true

    init(left: UInt32, stream: LogStream?) {
        self.left = left
        self.stream = stream
    }

    /// Counts the lines of one segment from its end on.
    ///
    /// - Returns: The offset at which the lines begin; `nil` when the segment holds too few.
    mutating func count(backwardsIn file: any LogFile, size: UInt64) -> UInt64? {
        // The bytes of the record whose beginning has not been read yet, and where it ends.
        var head: [UInt8] = []
        var place = size
        while place > 0 {
            let length = min(place, UInt64(LogReader.blockSizeBytes))
            place -= length
            guard let block = file.read(offset: place, limit: Int(length)) else { return nil }
            // Only the beginning of a log can lie before a hole.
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
            // What is longer than any record is none, and must not fill the memory.
            head = end > LogChunk.sizeBytesMax ? [] : Array(bytes[..<end])
        }
        return isEnough(after: head[...]) ? UInt64(head.count) : nil
    }

    /// Takes in the record before those that were counted.
    ///
    /// - Returns: Whether it belongs to a line too many.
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

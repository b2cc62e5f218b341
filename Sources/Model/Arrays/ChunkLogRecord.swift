/// One record in a line of a chunk's log: a letter, comma-separated numbers, and a semicolon.
///
/// - `sPOSITION,TIME;`: an array member started.
/// - `ePOSITION,TIME,DURATION,CODE,CAUSE,OUTPUT_SIZE;`: it ended; `TIME` is its start time.
/// - `oPOSITION,TIME,STREAM,OFFSET;`: its output follows, up to the end of the line.
/// - `wPOSITION,TIME,BYTE,…;`: it overwrote an earlier array member's file, at the path `BYTE,…`.
///
/// Numbers are decimal. `TIME` is in milliseconds since the line's previous record, or since 1970.
struct ChunkLogRecord {
    enum Content {
        case start(WallTime)
        case output(LogEntry, offset: UInt64)
        case end(ChunkLog.End)
        case overwritten(path: [UInt8])
    }

    let position: Int
    let content: Content

    /// The limit for a record's numbers, so that their sums cannot overflow.
    private static let numberMax: Int64 = 1 << 48

    /// Parses a line's records up to the first malformed one, skipping unknown record types.
    static func all(in line: [UInt8], endOffset: UInt64) -> [ChunkLogRecord] {
        var records: [ChunkLogRecord] = []
        var rest = line[...]
        var time = WallTime(milliseconds: 0)
        while let letter = rest.popFirst(), let numbers = numbers(from: &rest), numbers.count >= 2 {
            time = WallTime(milliseconds: time.milliseconds + numbers[1])
            let content: Content
            switch (letter, numbers.count) {
            case (UInt8(ascii: "s"), 2...):
                content = .start(time)
            case (UInt8(ascii: "e"), 6...):
                guard let end = end(numbers, started: time) else { return records }
                content = .end(end)
            case (UInt8(ascii: "o"), 4...):
                guard let stream = LogStream(rawValue: UInt8(clamping: numbers[2])) else {
                    return records
                }
                let entry = LogEntry(
                    stream: stream, time: time, bytes: Array(rest), endOffset: endOffset)
                content = .output(entry, offset: UInt64(numbers[3]))
                rest = []
            case (UInt8(ascii: "w"), 3...):
                content = .overwritten(path: numbers.dropFirst(2).map { UInt8(clamping: $0) })
            default: continue
            }
            records.append(ChunkLogRecord(position: Int(numbers[0]), content: content))
        }
        return records
    }

    private static func end(_ numbers: [Int64], started: WallTime) -> ChunkLog.End? {
        guard let code = UInt8(exactly: numbers[3]),
            let cause = ChunkLog.End.Cause(rawValue: UInt8(clamping: numbers[4]))
        else { return nil }
        return ChunkLog.End(
            exitCode: Int32(code), cause: cause, started: started,
            ended: WallTime(milliseconds: started.milliseconds + numbers[2]),
            outputSizeBytes: UInt64(numbers[5]))
    }

    private static func numbers(from rest: inout ArraySlice<UInt8>) -> [Int64]? {
        var numbers: [Int64] = []
        var number: Int64 = 0
        while let byte = rest.popFirst(), number <= numberMax {
            switch byte {
            case UInt8(ascii: "0")...UInt8(ascii: "9"):
                number = number * 10 + Int64(byte - UInt8(ascii: "0"))
            case UInt8(ascii: ","):
                numbers.append(number)
                number = 0
            case UInt8(ascii: ";"): return numbers + [number]
            default: return nil
            }
        }
        return nil
    }
}

/// Extracts the intact lines of a chunk's log, as written by `Sources/Chunk/frames.c`.
///
/// A line is the `mark` byte, escaped records, eight hex digits of their FNV-1a hash, and a
/// newline. The records contain neither delimiter, so a program's output cannot imitate a line.
struct ChunkLogLines: Sendable {
    /// The current partial line, without its start byte; `nil` between lines.
    private var open: [UInt8]?

    /// The longest line accepted; more than the writer ever emits.
    private static let sizeBytesMax = 32 << 10
    private static let hashDigitCount = 8
    static var mark: UInt8 { 0x1E }
    static var newline: UInt8 { 0x0A }
    /// The byte that encodes a newline in an array member's output.
    static var innerNewline: UInt8 { 0x1F }
    /// The byte that escapes a literal `escape`, `mark` or `innerNewline` in the output; the
    /// escaped byte follows with `escapedBit` set.
    static var escape: UInt8 { 0x1D }
    static var escapedBit: UInt8 { 0x40 }

    /// Parses more of the log; returns the records of each intact line that `bytes` completes.
    mutating func read(_ bytes: [UInt8]) -> [[UInt8]] {
        var whole: [[UInt8]] = []
        var rest = bytes[...]
        while true {
            let end = rest.firstIndex { $0 == Self.mark || $0 == Self.newline }
            open?.append(contentsOf: rest[..<(end ?? rest.endIndex)])
            if open?.count ?? 0 > Self.sizeBytesMax { open = nil }
            guard let end else { return whole }
            if rest[end] == Self.mark {
                open = []
            } else if let line = open.take(), let records = Self.records(in: line) {
                whole.append(records)
            }
            rest = rest[(end + 1)...]
        }
    }

    private static func records(in line: [UInt8]) -> [UInt8]? {
        let escaped = line.dropLast(hashDigitCount)
        guard line.suffix(hashDigitCount).elementsEqual(hash(of: escaped)) else { return nil }
        return [UInt8](unsafeUninitializedCapacity: escaped.count) { records, count in
            var flipped: UInt8 = 0
            count = 0
            for byte in escaped {
                if byte != escape {
                    records[count] = byte == innerNewline ? newline : byte ^ flipped
                    count += 1
                }
                flipped = byte == escape ? escapedBit : 0
            }
        }
    }

    static func hash(of bytes: ArraySlice<UInt8>) -> [UInt8] {
        var hash: UInt32 = 0x811C_9DC5
        for byte in bytes { hash = (hash ^ UInt32(byte)) &* 0x0100_0193 }
        return Array(String(UInt64(hash) | 1 << 32, radix: 16).utf8.dropFirst())
    }
}

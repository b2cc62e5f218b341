/// Merges several ranks' output so that no line mixes two ranks.
///
/// A newline is added only when another rank interrupts an unfinished line. So a single rank's
/// output passes unchanged, even if binary.
package struct RankLines: Sendable {
    /// Each rank's buffered partial line, and its prefix.
    private var held: [Int: (prefix: String, bytes: [UInt8])] = [:]
    /// The rank whose line is partly emitted.
    private var openRank: Int?

    /// How much of an unfinished line is held back, in bytes.
    package static let heldSizeBytesMax = 64 << 10

    /// Creates a line merger with no buffered output.
    package init() {}

    /// Takes in a rank's output, and returns what can be shown now, with `prefix` before each line.
    ///
    /// An unfinished line waits, unless `isUrgent` or it redraws itself, as a progress bar does.
    package mutating func take(
        _ bytes: [UInt8], of rank: Int, prefix: String = "", isUrgent: Bool = false
    ) -> [UInt8] {
        var shown: [UInt8] = []
        var rest = bytes[...]
        while !rest.isEmpty {
            let end = rest.firstIndex(of: UInt8(ascii: "\n"))
            let piece = rest[..<(end.map { $0 + 1 } ?? rest.endIndex)]
            rest = rest[piece.endIndex...]
            var line = held.removeValue(forKey: rank) ?? (prefix, [])
            line.bytes += piece
            if end != nil || isUrgent || line.bytes.count > Self.heldSizeBytesMax
                || line.bytes.suffix(piece.count + 1).dropLast().contains(UInt8(ascii: "\r"))
            {
                pass(line, of: rank, to: &shown)
            } else {
                held[rank] = line
            }
        }
        return shown
    }

    /// Flushes partial lines after an attempt; set `endsLine` if another attempt follows.
    package mutating func finish(endsLine: Bool = false) -> [UInt8] {
        var shown: [UInt8] = []
        if let rank = openRank, let line = held.removeValue(forKey: rank) {
            pass(line, of: rank, to: &shown)
        }
        for (rank, line) in held.sorted(by: { $0.key < $1.key }) {
            pass(line, of: rank, to: &shown)
        }
        if endsLine, openRank != nil { shown.append(UInt8(ascii: "\n")) }
        self = RankLines()
        return shown
    }

    private mutating func pass(
        _ line: (prefix: String, bytes: [UInt8]), of rank: Int, to shown: inout [UInt8]
    ) {
        if openRank != rank {
            if openRank != nil { shown.append(UInt8(ascii: "\n")) }
            shown += line.prefix.utf8
        }
        shown += line.bytes
        openRank = line.bytes.last == UInt8(ascii: "\n") ? nil : rank
    }
}

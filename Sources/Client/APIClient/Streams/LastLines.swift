import ControlAPI
import Foundation

/// Gathers the last lines of a log from its frames, in bounded memory.
///
/// Lines are tracked per stream and rank, so that one stream's progress bar overwrites no other
/// stream's text. Lines are ordered by their latest write.
struct LastLines {
    private struct Line {
        let rank: Int?
        let stream: String?
        let bytes: [UInt8]
        var isOpen: Bool
    }

    /// The maximum number of output lines kept, across all ranks.
    static let countMax = 1_000

    private var lines: [Line] = []

    /// The non-blank lines, as a terminal would show them after any overwriting.
    var texts: [String] {
        lines.map { String(decoding: $0.bytes.filter { $0 != UInt8(ascii: "\r") }, as: UTF8.self) }
            .filter { !$0.allSatisfy(\.isWhitespace) }
    }

    mutating func take(_ frame: LogFrame) {
        if frame.hasGap == true {
            for index in lines.indices { lines[index].isOpen = false }
        }
        guard let data = frame.data else { return }
        let pieces = Array(data).split(
            separator: UInt8(ascii: "\n"), omittingEmptySubsequences: false)
        for (index, piece) in pieces.enumerated() {
            let isOpen = index == pieces.count - 1
            if isOpen, piece.isEmpty { break }
            let begun = lines.lastIndex {
                $0.isOpen && $0.rank == frame.rank && $0.stream == frame.stream
            }
            let before: [UInt8] = begun.map { lines.remove(at: $0).bytes } ?? []
            let bytes = BriefLine.of(before[...] + piece)
            lines.append(Line(rank: frame.rank, stream: frame.stream, bytes: bytes, isOpen: isOpen))
            if lines.count > Self.countMax { lines.removeFirst() }
        }
    }
}

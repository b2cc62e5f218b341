import ControlAPI
import Model

/// Finds the last line of a program's output that is not blank, in bounded memory.
struct LastLine {
    /// Each stream's unfinished line.
    private var open: [LogStream: [UInt8]] = [:]
    private var last: [UInt8] = []

    private static let escape: UInt8 = 0x1B

    /// The line without control sequences; `nil` if there is none.
    var text: String? {
        let text = String(decoding: last, as: UTF8.self)
        guard text.count > RowView.lineLengthMax else { return text.nonEmpty }
        return text.prefix(RowView.lineLengthMax - 1) + "…"
    }

    mutating func add(_ entry: LogEntry) {
        var lines = ((open[entry.stream] ?? []) + entry.bytes)
            .split(separator: UInt8(ascii: "\n"), omittingEmptySubsequences: false)
        open[entry.stream] = lines.last.map(BriefLine.of)
        while let line = lines.popLast() {
            let shown = Self.visible(BriefLine.of(line))
            if !shown.isEmpty { return last = shown }
        }
    }

    /// Removes the sequences for colors and the cursor (CSI), and white space at both ends.
    private static func visible(_ line: [UInt8]) -> [UInt8] {
        var (rest, kept) = (line[...], [UInt8]())
        while let byte = rest.popFirst() {
            if byte == escape, rest.first == UInt8(ascii: "[") {
                rest = rest.dropFirst().drop { $0 < 0x40 }.dropFirst()
            } else if !kept.isEmpty || !isBlank(byte) {
                kept.append(byte)
            }
        }
        while kept.last.map(isBlank) == true { kept.removeLast() }
        return kept
    }

    private static func isBlank(_ byte: UInt8) -> Bool { " \t\r".utf8.contains(byte) }
}

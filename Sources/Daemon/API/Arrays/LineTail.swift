import Model

/// Selects an array member's last log lines without buffering, in two passes: the first counts the
/// lines, and the second skips the earlier ones.
struct LineTail: Sendable {
    private let wantedCount: Int
    /// The stream whose lines count; `nil` for both.
    private let stream: LogStream?
    private var endedCount = 0
    /// Whether the last counted line has no newline yet.
    private var isLineOpen = false
    private var skippedCount = 0

    private static let lineEnd = UInt8(ascii: "\n")

    /// Makes a tail; `nil` unless `start` is `.lastLines`.
    init?(_ start: LogStart) {
        guard case .lastLines(let count, let stream) = start else { return nil }
        wantedCount = Int(count)
        self.stream = stream
    }

    /// Counts an entry's lines in the first pass.
    mutating func count(_ entry: LogEntry) {
        guard stream == nil || entry.stream == stream, let last = entry.bytes.last else { return }
        endedCount += entry.bytes.count { $0 == Self.lineEnd }
        isLineOpen = last != Self.lineEnd
    }

    /// Returns the lines of `entry` that belong to the tail, each as its own entry; call it in the
    /// second pass over the log.
    mutating func lines(of entry: LogEntry) -> [LogEntry] {
        guard stream == nil || entry.stream == stream else { return [] }
        let unwantedCount = endedCount + (isLineOpen ? 1 : 0) - wantedCount
        var lines: [LogEntry] = []
        var rest = entry.bytes[...]
        while !rest.isEmpty {
            let line = rest.firstIndex(of: Self.lineEnd).map { rest[...$0] } ?? rest
            rest = rest[line.endIndex...]
            if skippedCount >= unwantedCount {
                var part = entry
                part.bytes = Array(line)
                lines.append(part)
            } else if line.last == Self.lineEnd {
                skippedCount += 1
            }
        }
        return lines
    }
}

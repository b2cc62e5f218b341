import Model

/// The log of a virtual program: two lines that identify its attempt.
///
/// The copy of the log's tail on other nodes holds only the second line.
enum VirtualLog {
    private static let lineCount: UInt64 = 2

    /// An excerpt of an ended program's log, from `start` to its end.
    static func read(_ id: ContainerID, from start: LogStart) -> LogChunk {
        let first: UInt64 =
            switch start {
            case .at(let cursor): min(cursor.offset, lineCount)
            case .newest(let cursor): min(max(cursor.offset, lineCount - 1), lineCount)
            case .lastLines(let count, _): lineCount - min(UInt64(count), lineCount)
            }
        let entries = (first..<lineCount).map { line in
            LogEntry(
                stream: .stdout, time: WallTime(milliseconds: 0),
                bytes: Array("\(id.token.index) \(id.task.value.low) \(line)\n".utf8),
                endOffset: line + 1)
        }
        return LogChunk(
            entries: entries, begin: LogCursor(segment: 0, offset: first),
            next: LogCursor(segment: 0, offset: lineCount), isEnd: true)
    }

    static func entries(of id: ContainerID) -> [LogEntry] {
        read(id, from: .at(.beginning)).entries
    }
}

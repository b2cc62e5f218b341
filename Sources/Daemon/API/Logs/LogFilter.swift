import ControlAPI
import Hummingbird
import Model

/// Which part of a log a request wants.
struct LogFilter: Equatable {
    /// The only stream to include; `nil` includes both standard output and standard error.
    var stream: LogStream?
    /// Log entries written before this time are excluded.
    var since: WallTime?
    /// Log entries written after this time are excluded.
    var until: WallTime?
    /// Whether very long lines are cut down to their start and end; see `BriefLine`.
    var isBrief = false

    /// The matching entries, and whether any entry was past `until`.
    func apply(to entries: [LogEntry]) -> (kept: [LogEntry], isPast: Bool) {
        let kept = entries.filter { entry in
            (stream == nil || entry.stream == stream) && since.map { entry.time >= $0 } ?? true
                && until.map { entry.time <= $0 } ?? true
        }
        let isPast = until.map { until in entries.contains { $0.time > until } } ?? false
        return (isBrief ? LogPage.runs(of: kept, areTimed: false).map(Self.brief) : kept, isPast)
    }

    private static func brief(_ run: LogEntry) -> LogEntry {
        let newline = UInt8(ascii: "\n")
        let lines = run.bytes.split(separator: newline, omittingEmptySubsequences: false)
        var run = run
        run.bytes = Array(lines.map(BriefLine.of).joined(separator: [newline]))
        return run
    }
}

/// The parameters of a log request.
struct LogQuery {
    var follows = false
    var hasTimes = false
    var filter = LogFilter()
    var start = LogStart.at(.beginning)
    var attempt: FencingToken?
    /// The number of the only attempt to read; `nil` for the newest and any later ones.
    var number: Int?

    /// Parses a log request; for arrays and ranks, whose cursors differ, pass `readsCursor: false`.
    init(_ parameters: Parameters, readsCursor: Bool = true) throws {
        follows = try parameters.flag("follow")
        hasTimes = try parameters.flag("timestamps")
        filter.isBrief = try parameters.flag("brief")
        let isOutput = try parameters.choice("stream", "stdout", or: "stderr")
        filter.stream = isOutput.map { $0 ? .stdout : .stderr }
        if let text = parameters.get("attempt") {
            guard let count = UInt32(text) else {
                throw InvalidInput("attempt: expected a number, got \(text)")
            }
            number = Int(count)
        }
        filter.since = try parameters.get("since").map { try LogQuery.time($0) }
        filter.until = try parameters.get("until").map { try LogQuery.time($0) }
        if readsCursor, let text = parameters.get("from") {
            guard let from = AttemptCursor(text) else {
                throw InvalidInput("from: expected the cursor of a log frame, got \(text)")
            }
            attempt = from.attempt
            start = .at(from.place)
        } else if let text = parameters.get("tail"), text != "all" {
            guard let count = UInt32(text), count <= LogStart.linesMax else {
                throw InvalidInput(
                    "tail: expected 'all' or a number of lines up to \(LogStart.linesMax), got "
                        + "\(text)")
            }
            start = .lastLines(count, of: filter.stream)
        }
    }

    /// Whether the `until` time has passed.
    var isPast: Bool { filter.until.map { $0 < NodeDriver.wallTime } ?? false }

    /// How long the next read may wait for output.
    func wait(atMost limit: Duration) -> Duration {
        guard follows else { return .zero }
        guard let until = filter.until else { return limit }
        let left = until.milliseconds - NodeDriver.wallTime.milliseconds
        return max(.zero, min(limit, .milliseconds(left)))
    }

    private static func time(_ text: some StringProtocol) throws -> WallTime {
        try Quantities.time(String(text), now: NodeDriver.wallTime)
    }
}

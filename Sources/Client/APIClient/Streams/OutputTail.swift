import Console
package import ControlAPI

/// Reads the end of a failed task's output, to show it or derive hints from it.
package enum OutputTail {
    /// How many of the last lines are read.
    private static let lineCount: UInt32 = 30
    private static let shownCount = 10
    /// How many characters are shown of each end of a long line.
    private static let shownEdgeCount = 250
    /// The idle timeout for reading the log; it is short because a hint is not worth a long wait.
    private static let logWaitMax: Duration = .seconds(5)

    /// The last output lines of a task, or of an array's first failed member; `nil` if unavailable.
    package static func of(_ task: TaskView, _ connection: Connection) async -> String? {
        var node = connection
        node.silenceMax = logWaitMax
        return try? await lines(of: task, rank: nil, node).joined(separator: "\n")
    }

    /// Prints the log's last lines on standard error, if the task, an array member or a rank
    /// failed.
    package static func show(for task: TaskView, _ connection: Connection) async {
        guard task.array.map({ $0.failedIndices != nil }) ?? (task.state == .failed) else { return }
        let failed = task.ranks?.filter { $0.state == .failed }
        let rank = failed?.min { ($0.ended ?? "") < ($1.ended ?? "") }?.rank
        let command = "client logs \(rank.map { "--rank \($0) " } ?? "")\(source(of: task))"
        do {
            let last = try await lines(of: task, rank: rank, connection).suffix(shownCount)
            if !last.isEmpty { Output.notice("the last lines of '\(command)':") }
            for line in last { Output.quote("  " + cut(line.replacing("\t", with: "    "))) }
        } catch {
            // Say nothing about a log that is gone, or is another user's.
            guard error.isPassing || !(error is ServerError) else { return }
            Output.notice("the end of the log could not be read just now; try: \(command)")
        }
    }

    private static func lines(of task: TaskView, rank: Int?, _ connection: Connection) async throws
        -> [String]
    {
        var selection = LogSelection()
        (selection.tail, selection.rank, selection.isBrief) = (lineCount, rank, true)
        var (feed, lines) = (LogFeed(of: source(of: task), selection, connection), LastLines())
        _ = try await feed.read(follows: false) { lines.take($0) }
        return lines.texts
    }

    private static func cut(_ line: String) -> String {
        guard line.count > 2 * shownEdgeCount else { return line }
        return "\(line.prefix(shownEdgeCount))…\(line.suffix(shownEdgeCount))"
    }

    private static func source(of task: TaskView) -> String {
        task.id + (task.array?.failedIndices.map { "_" + $0.prefix(while: \.isNumber) } ?? "")
    }
}

import APIClient
import Console
import ControlAPI
import Model
import Slurm
import Submission

/// The table of `client list` on a terminal, with short IDs, ages and run times, fitted to the
/// terminal's width.
enum CompactTaskTable {
    private static let header = [
        "ID", "STATE", "AGE", "TIME", "SUBMITTER", "NODE", "NAME", "COMMAND",
    ]
    private static let (nameColumns, commandColumn) = (4...6, 7)
    /// The width reserved for the command column; to make room, task names are shortened to as few
    /// as `nameWidthMin` columns.
    private static let commandWidthWanted = 16
    private static let nameWidthMin = 9
    /// The length at which a command is truncated, since no terminal is wider.
    private static let commandLengthMax = 512

    /// A task's table row; its ID is not yet shortened.
    static func row(of task: TaskView, now: WallTime) -> [String] {
        var state = ListCommand.shownState(of: task)
        if state == RunState.failed.name, let code = task.exitCode { state += " (\(code))" }
        let command = task.listedCommand
        return [
            task.id, state,
            WallTime(api: task.submitted).map { DurationText.rough(now - $0) } ?? "-",
            task.runTime(at: now).map(DurationText.precise) ?? "-",
            task.submitter ?? "-", task.node ?? "-", task.name ?? "-",
            ArrayText.prefix(of: task) + RankText.prefix(of: task)
                + command.prefix(commandLengthMax),
        ]
    }

    static func lines(of rows: [[String]], width: Int) -> [String] {
        // Short IDs may collide, since clients can choose non-random IDs.
        let uses = Dictionary(rows.map { (ShortID.of($0[0]), 1) }, uniquingKeysWith: +)
        var table = Table(header: header)
        table.rows += rows.map { row in
            let id = uses[ShortID.of(row[0])] == 1 ? ShortID.of(row[0]) : row[0]
            return [id] + row.dropFirst().map(TerminalText.escaped)
        }
        var widths = header.indices.map { column in
            table.rows.lazy.map { Screen.width(of: $0[column]) }.max() ?? 0
        }
        widths[commandColumn] = min(widths[commandColumn], commandWidthWanted)
        while widths.reduce(0, +) + 2 * commandColumn > width {
            guard let widest = nameColumns.max(by: { widths[$0] < widths[$1] }),
                widths[widest] > nameWidthMin
            else { break }
            widths[widest] -= 1
        }
        for index in table.rows.indices {
            for column in nameColumns {
                table.rows[index][column] = Screen.cut(
                    table.rows[index][column], to: widths[column])
            }
        }
        return table.lines.map { Screen.cut($0, to: width) }
    }
}

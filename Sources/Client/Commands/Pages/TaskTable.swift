import Console
import ControlAPI
import Slurm
import Submission

/// The tables of tasks and attempts with full IDs and timestamps.
///
/// Scripts read them from pipes, so a new column goes at the end.
enum TaskTable {
    static func header(isWide: Bool) -> [String] {
        ["ID", "STATE", "EXIT", "NODE", "ATTEMPT", "SUBMITTED", "NAME", "COMMAND"]
            + (isWide ? ["LABELS", "TOKEN", "STARTED", "ENDED", "REASON"] : []) + ["SUBMITTER"]
    }

    static func row(of task: TaskView, isWide: Bool) -> [String] {
        let command = task.listedCommand
        var row = [
            task.id, ListCommand.shownState(of: task),
            task.exitCode.map { "\($0)" } ?? "-", task.node ?? "-", "\(task.attempt)",
            ClockZone.local.text(task.submitted), task.name ?? "-",
            ArrayText.prefix(of: task) + RankText.prefix(of: task)
                + (isWide ? command : String(command.prefix(48))),
        ]
        if isWide {
            let labels = (task.labels ?? []).joined(separator: ",")
            row += [
                labels.isEmpty ? "-" : labels, task.token ?? "-",
                ClockZone.local.text(task.started ?? "-", showsMilliseconds: true),
                ClockZone.local.text(task.ended ?? "-", showsMilliseconds: true),
                task.reason.isEmpty ? "-" : task.reason,
            ]
        }
        return row + [task.submitter ?? "-"]
    }

    static func lines(of rows: [[String]], isWide: Bool) -> [String] {
        var table = Table(header: header(isWide: isWide))
        table.rows += rows
        return table.lines
    }

    /// The table of attempts: node, times, fencing token and result.
    static func lines(of attempts: [AttemptView]) -> [String] {
        var table = Table(
            header: [
                "ATTEMPT", "STATE", "EXIT", "NODE", "TOKEN", "CLAIMED", "STARTED", "ENDED",
                "REASON",
            ])
        for attempt in attempts {
            let times = [attempt.claimed, attempt.started, attempt.ended].map {
                ClockZone.local.text($0 ?? "-")
            }
            table.rows.append(
                [
                    "\(attempt.attempt)", attempt.shownState,
                    attempt.exitCode.map { "\($0)" } ?? "-",
                    attempt.node, attempt.token,
                ] + times + [attempt.reason.isEmpty ? "-" : attempt.reason])
        }
        return table.lines
    }
}

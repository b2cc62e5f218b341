import Console
import ControlAPI
import Model
import Slurm
import Workspace

/// Formats the state of a task's results, and how long they are kept.
enum ResultText {
    /// Describes the retention limit on the results of a schedule's runs.
    static let scheduleBound =
        "kept for the newest 100 runs, or fewer if they are large; get them with 'client cp'"

    private static let months = [
        "January", "February", "March", "April", "May", "June", "July", "August", "September",
        "October", "November", "December",
    ]

    /// Formats a local date like `30 March`.
    ///
    /// It adds the year if the date is over 180 days away, and gives the full time if it is within
    /// two days.
    static func day(_ time: WallTime, now: WallTime) -> String {
        let text = ClockZone.local.text(time)
        let date = text.prefix(10).split(separator: "-").compactMap { Int($0) }
        let distance = max(time - now, now - time)
        guard distance > .seconds(2 * 86_400), date.count == 3, (1...12).contains(date[1]) else {
            return text
        }
        return "\(date[2]) \(months[date[1] - 1])"
            + (distance > .seconds(180 * 86_400) ? " \(date[0])" : "")
    }

    /// Until when a task is kept.
    static func keptUntil(_ task: TaskView, now: WallTime) -> String? {
        guard let time = WallTime(api: task.keptUntil) else { return nil }
        let text = time > now ? day(time, now: now) : "any moment now"
        return text + (task.schedule == nil ? "" : ", unless newer runs take its place")
    }

    /// The size of a task's unfetched results, plus the node's name if only one node stores them.
    private static func sizeText(of task: TaskView, isLost: Bool, isEndangered: Bool) -> String? {
        guard let results = task.results else { return nil }
        guard results.state != .removed else { return "removed" }
        let bytes = UsageText.bytes(results.unfetched.sizeBytes)
        if let nodes = task.unreportedNodes {
            return "\(results.unfetched.entries > 0 ? "\(bytes), more " : "")unknown, on \(nodes)"
        }
        let place = results.kept.map { ", only on \($0.node)" }
        let risk =
            isLost ? ", lost or damaged\(place ?? "")" : place ?? (isEndangered ? ", one copy" : "")
        let earlier = results.earlier?.last.map { "; attempt \($0.attempt) is on \($0.node)" }
        return bytes + risk + (earlier ?? "")
    }

    /// The table of `client list --unfetched`.
    static func table(
        _ tasks: [TaskView], risks: [HealthFindingView] = [], hasShortIDs: Bool, now: WallTime
    ) -> [String] {
        let lost = Set(risks.filter { $0.code == "results_lost" }.flatMap { $0.tasks ?? [] })
        let endangered = Set(risks.flatMap { $0.tasks ?? [] })
        var table = Table(header: [
            "ID", "STATE", "UNFETCHED", "KEPT UNTIL", "NAME", "SUBMITTER", "COMMAND",
        ])
        table.rows += tasks.map { task in
            let size = sizeText(
                of: task, isLost: lost.contains(task.id), isEndangered: endangered.contains(task.id)
            )
            let until = WallTime(api: task.keptUntil).map {
                hasShortIDs ? day($0, now: now) : ClockZone.local.text($0)
            }
            let command = task.listedCommand
            return [
                hasShortIDs ? ShortID.of(task.id) : task.id, task.state.name,
                size ?? "-",
                until ?? "-", task.name ?? "-", task.submitter ?? "-", String(command.prefix(48)),
            ]
        }
        return table.lines
    }
}

extension ResultsView {
    /// The results' fetch state, as text shown after their size.
    var text: String {
        switch state {
        case .unfetched where unfetched.count == total.count: "not fetched"
        case .unfetched where unfetched.count == unfetched.checkpoints:
            unfetched.count == 1
                ? "fetched, except for the last checkpoint"
                : "fetched, except for \(unfetched.count) checkpoints"
        case .unfetched: "\(UsageText.bytes(unfetched.sizeBytes)) not fetched"
        case .removed: "not fetched"
        case .outdated: "not fetched, and replaced by newer runs"
        default: state.name
        }
    }
}

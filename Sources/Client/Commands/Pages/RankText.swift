import Console
import ControlAPI

/// Describes a task's ranks for people.
enum RankText {
    /// The node count, like `[2 nodes] `, shown before a listed command; empty without ranks.
    static func prefix(of task: TaskView) -> String {
        task.ranks.map { $0.count == 1 ? "[1 node] " : "[\($0.count) nodes] " } ?? ""
    }

    /// A table with a row for each rank; empty until some rank is assigned to a node.
    static func table(of task: TaskView) -> [String] {
        guard let ranks = task.ranks, ranks.contains(where: { $0.node != nil }) else { return [] }
        var table = Table(header: ["RANK", "STATE", "EXIT", "NODE", "CPU TIME", "PEAK", "REASON"])
        for rank in ranks {
            table.rows.append([
                "\(rank.rank)", rank.state.name, rank.exitCode.map { "\($0)" } ?? "-",
                rank.node ?? "-", rank.usage.map { UsageText.seconds($0.cpuSeconds) } ?? "-",
                UsageText.peak(rank.usage),
                rank.reason.isEmpty ? "-" : rank.reason,
            ])
        }
        return table.lines
    }
}

import APIClient
import Console
import ControlAPI
import Foundation
import Model

/// One of the tables of `client top`.
struct TopTable {
    /// Identifies a table; the raw value is the key to press to show only that table.
    enum Kind: Character, CaseIterable {
        case nodes = "n"
        case gpus = "g"
        case users = "u"
        case tasks = "t"
    }

    /// The width at which node and user names are truncated.
    private static let nameWidthMax = 24
    /// The widths to try for the usage bars; if none fits, the bars are omitted.
    private static let barWidths = [20, 14, 10, 7, 5]

    let kind: Kind
    let header: TopLine
    let rows: [TopLine]
    /// The total number of rows, including those not fetched.
    let count: Int

    init(_ kind: Kind, of snapshot: TopSnapshot, width: Int) {
        let lines: [String]
        var styles: [TopLine.Style] = []
        switch kind {
        case .nodes:
            let nodes = snapshot.overview.nodes.sorted {
                let (first, second) = (Self.status(of: $0).rank, Self.status(of: $1).rank)
                return first == second ? $0.precedes($1) : first < second
            }
            lines = Self.fit(width) { Self.table(of: nodes, barWidth: $0) }
            styles = nodes.map { Self.status(of: $0).style }
        case .gpus:
            lines =
                GPUText.table(
                    of: snapshot.overview.nodes.filter { $0.gpus != nil }, shortensIDs: true
                ).lines
        case .users:
            lines = Self.fit(width) { Self.table(of: snapshot.shares, barWidth: $0) }
        case .tasks:
            let now = WallTime(milliseconds: snapshot.overview.nowMilliseconds)
            lines = CompactTaskTable.lines(
                of: snapshot.tasks.map { CompactTaskTable.row(of: $0, now: now) }, width: width)
        }
        self.kind = kind
        header = TopLine(lines[0], .heading)
        rows = lines.dropFirst().enumerated().map {
            TopLine($1, styles.isEmpty ? .plain : styles[$0])
        }
        count = kind == .tasks ? snapshot.runningCount : rows.count
    }

    /// The table with the widest bars that fit.
    private static func fit(_ width: Int, _ table: (_ barWidth: Int) -> Table) -> [String] {
        for barWidth in barWidths {
            let lines = table(barWidth).lines
            if lines.allSatisfy({ Screen.width(of: $0) <= width }) { return lines }
        }
        return table(0).lines
    }

    /// A node's sort rank and style; nodes that need attention sort first.
    private static func status(of node: NodeView) -> (rank: Int, style: TopLine.Style) {
        switch node.state {
        case .left, .evicted: (3, .faint)
        case .dead where node.drain == nil: (0, .bad)
        case .alive where node.drain == nil: (2, .plain)
        default: (1, .warning)
        }
    }

    private static func table(of nodes: [NodeView], barWidth: Int) -> Table {
        let hasResources = nodes.contains { $0.resources?.isEmpty == false }
        var table = Table(
            header: ["NODE", "STATE", "LOCK", "TASKS", "CPU USE/RES/ALL", "MEMORY USE/RES/ALL"]
                + (hasResources ? ["RESOURCES"] : []))
        table.rows += nodes.map { node in
            let cpus = [node.used?.cpus, node.reserved?.cpus, node.cpus]
            let memory = [node.used?.memory, node.reserved?.memory, node.memory]
            return [
                name(node.name), NodesListCommand.state(of: node),
                node.leader ? "leader" : node.voter ? "voter" : "-", "\(node.running)",
                bar(cpus, barWidth) + cpus.map { $0.map(cores) ?? "-" }.joined(separator: "/"),
                bar(memory.map { $0.map { Double($0) } }, barWidth)
                    + memory.map { $0.map(UsageText.short) ?? "-" }.joined(separator: "/"),
            ] + (hasResources ? [NodesListCommand.text(node.resources ?? [:])] : [])
        }
        return table
    }

    private static func table(of shares: [ShareView], barWidth: Int) -> Table {
        var table = Table(header: ["SUBMITTER", "RUNNING", "QUEUED", "CPUS", "MEMORY", "SHARE"])
        table.rows += shares.map { share in
            [
                name(share.submitter ?? "-"), "\(share.running)", "\(share.queued)",
                cores(share.reserved.cpus), UsageText.short(share.reserved.memory),
                bar([share.share, nil, 1], barWidth) + String(format: "%.0f %%", share.share * 100),
            ]
        }
        return table
    }

    private static func name(_ text: String) -> String {
        Screen.cut(TerminalText.escaped(text), to: nameWidthMax)
    }

    private static func cores(_ count: Double) -> String {
        String(format: count == count.rounded() ? "%.0f" : "%.1f", count)
    }

    /// Draws a usage bar: solid for the used amount, shaded for the reserved, dotted for the total.
    private static func bar(_ amounts: [Double?], _ width: Int) -> String {
        guard width > 0 else { return "" }
        let total = amounts[2] ?? 0
        let cells = (0..<width).map { cell in
            let middle = (Double(cell) + 0.5) / Double(width) * total
            return amounts[0] ?? 0 > middle ? "█" : amounts[1] ?? 0 > middle ? "░" : "·"
        }
        return cells.joined() + " "
    }
}

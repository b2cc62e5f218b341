import APIClient
import Console
import ControlAPI
import Foundation
import Model

/// Lays out a snapshot for the window, and keeps the selected table and scroll position.
struct TopPage {
    /// The maximum number of health lines in `client top`; `client health` shows all.
    private static let healthLineCountMax = 6
    private static let keys = "q quit  n nodes  u users  t tasks  o overview"

    var snapshot: TopSnapshot
    /// Why the snapshot is out of date, and how old it is; `nil` while it is current.
    var staleness: (age: Duration, cause: String)?
    /// The table that is shown alone; `nil` for all.
    private var focus: TopTable.Kind?
    /// The first visible row of the focused table.
    private var offset = 0
    /// How many rows of the focused table fit on the screen when the page was last drawn.
    private var pageRowCount = 1

    init(_ snapshot: TopSnapshot) {
        self.snapshot = snapshot
    }

    /// Selects a table or scrolls; other keys are ignored.
    mutating func press(_ key: String) {
        switch key {
        case "j", "\u{1B}[B", "\u{1B}OB": offset += 1
        case "k", "\u{1B}[A", "\u{1B}OA": offset -= 1
        case " ", "\u{1B}[6~": offset += pageRowCount
        case "b", "\u{1B}[5~": offset -= pageRowCount
        case "o", "\u{1B}": focus = nil
        default:
            guard let kind = key.first.flatMap(TopTable.Kind.init) else { return }
            (focus, offset) = (focus == kind ? nil : kind, 0)
        }
    }

    /// All lines of the page, for output that is printed once.
    func allLines(width: Int) -> [TopLine] {
        [title] + health(width: width) + counts(width: width)
            + tables(width: width).flatMap { table in
                let rest = table.count - table.rows.count
                return [TopLine(""), table.header] + table.rows
                    + (rest > 0 ? [TopLine("… \(rest) more; see: client list", .faint)] : [])
            }
    }

    /// The page's lines, fitted to the window's width and height.
    mutating func lines(width: Int, height: Int) -> [TopLine] {
        var health = health(width: width)
        let healthCountMax = min(Self.healthLineCountMax, max(height / 4, 2))
        if health.count > healthCountMax {
            health = health.prefix(healthCountMax - 1) + [TopLine("… see: client health", .faint)]
        }
        let alarm = staleness.map {
            TopLine("STALE for \(DurationText.precise($0.age)): \($0.cause)", .alarm)
        }
        var body = health + (focus == nil ? counts(width: width) : [])
        let room = height - body.count - 2
        body +=
            focus.map { scrolled(TopTable($0, of: snapshot, width: width), room: room) }
            ?? Self.shared(tables(width: width), room: room)
        if alarm != nil { body = body.map { TopLine($0.text, .faint) } }
        body += Array(repeating: TopLine(""), count: max(height - body.count - 2, 0))
        let keys =
            Self.keys + (snapshot.overview.nodes.contains { $0.gpus != nil } ? "  g GPUs" : "")
        let footer = TopLine(keys + (focus == nil ? "" : "  ↑↓ PgUp PgDn scroll"), .faint)
        return ([alarm ?? title] + body + [footer]).prefix(height).map { $0.cut(to: width) }
    }

    private var title: TopLine {
        let overview = snapshot.overview
        let time = Quantities.text(WallTime(milliseconds: overview.nowMilliseconds))
        return TopLine(
            "Magpie, as node \(overview.node) saw it at \(ClockZone.local.text(time))", .heading)
    }

    private func health(width: Int) -> [TopLine] {
        HealthCommand.lines(of: snapshot.health).enumerated().flatMap { index, text in
            let verdict: TopLine.Style = snapshot.health.healthy ? .good : .bad
            return TopLine(text, index == 0 ? verdict : .plain).wrapped(to: width)
        }
    }

    private func counts(width: Int) -> [TopLine] {
        let overview = snapshot.overview
        let ended = ["complete", "failed", "canceled", "lost"].map {
            "\(overview.tasks[$0] ?? 0) \($0)"
        }
        let digits = "\(max(overview.queued, overview.running))".count
        func trend(_ label: String, _ now: Int, _ count: (QueueSampleView) -> Int) -> TopLine {
            let number = "\(now)".padding(toLength: digits, withPad: " ", startingAt: 0)
            // The label and the longest likely suffix take 32 columns.
            let line = Sparkline(snapshot.history, count, width: width - digits - 32)
            let span = DurationText.rough(line.span)
            return TopLine(
                "\(label)  \(number)  \(line.text)  peak \(max(line.peak, now)) in \(span)")
        }
        return [
            TopLine(""), trend("Queued ", overview.queued, \.queued),
            trend("Running", overview.running, \.running),
            TopLine("Ended    \(ended.joined(separator: ", "))"),
        ]
    }

    private func tables(width: Int) -> [TopTable] {
        TopTable.Kind.allCases.map { TopTable($0, of: snapshot, width: width) }
            .filter { !$0.rows.isEmpty }
    }

    /// Divides the room evenly among the tables; one that needs less leaves the rest to the others.
    private static func shared(_ all: [TopTable], room: Int) -> [TopLine] {
        // A table needs at least a blank line, its header, one row, and a line that counts the
        // hidden rows.
        var tables = all
        while tables.map({ 2 + min($0.count, 2) }).reduce(0, +) > max(room, 0) {
            tables.removeLast()
        }
        var shares = tables.map { min($0.count, 2) }
        var spare = room - shares.reduce(2 * tables.count, +)
        while spare > 0,
            let next = shares.indices.filter({ shares[$0] < tables[$0].count })
                .min(by: { shares[$0] < shares[$1] })
        {
            shares[next] += 1
            spare -= 1
        }
        return zip(tables, shares).flatMap { table, share in
            let rows = table.rows.prefix(share < table.count ? share - 1 : share)
            let rest = table.count - rows.count
            let more = TopLine("… \(rest) more; press \(table.kind.rawValue)", .faint)
            return [TopLine(""), table.header] + rows + (rest > 0 ? [more] : [])
        }
    }

    private mutating func scrolled(_ table: TopTable, room: Int) -> [TopLine] {
        pageRowCount = max(room - 3, 1)
        offset = max(min(offset, table.rows.count - pageRowCount), 0)
        let rows = table.rows.dropFirst(offset).prefix(pageRowCount)
        let place = rows.isEmpty ? "none" : "\(offset + 1)-\(offset + rows.count) of \(table.count)"
        return [TopLine(""), table.header] + rows + [TopLine(place, .faint)]
    }
}

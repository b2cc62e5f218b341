import ArgumentParser
import ControlAPI
import Model

/// `client list`: the cluster's tasks.
struct ListCommand: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "list", abstract: "List tasks.",
        discussion: """
            Lists tasks in order of submission. Without options, a terminal shows all unfinished \
            tasks and the \(recentCount) that finished last, with short IDs that every command \
            accepts. A pipe, -o json and -o name get all tasks, with full IDs. A finished task is \
            listed until its retention time is over (see 'client run --retain').

            Examples:
              client list --since 2h
              client list --state running --label team=ml -o wide
            """, aliases: ["ps"])

    /// How many finished tasks a terminal shows unless options select others.
    static let recentCount = 20

    @OptionGroup var common: CommonOptions
    @OptionGroup var list: ListOptions
    @OptionGroup var selector: TaskSelector
    @Option(help: "Show only tasks in this state. Repeatable.")
    var state: [TaskState] = []
    @Flag(name: [.customShort("a"), .long], help: "Show older finished tasks on a terminal too.")
    var all = false
    @Option(
        help: ArgumentHelp(
            "Leave out tasks that finished before this time: a duration ago (10m), a timestamp "
                + "(2026-11-24T10:00:00, local time unless Z or an offset follows), or "
                + "seconds since 1970.", valueName: "time"))
    var since: String?
    @Option(
        name: [.customShort("n"), .long],
        help: ArgumentHelp(
            "Show only this many tasks, those submitted last.", valueName: "count"))
    var limit: Int?

    func validate() throws {
        guard let limit, !TaskWindow.limits.contains(limit) else { return }
        throw ValidationError("--limit must be from 1 to \(TaskWindow.limits.upperBound).")
    }

    func run() async throws {
        // Of a million tasks only what is shown is kept; and nothing is shown of a part of them.
        try await reporting {
            let connection = try Connection(common.node)
            switch list.output {
            case .json: Output.line(try json(try await selected(connection) { $0 }.items))
            case .name:
                for id in try await selected(connection, { $0.id }).items { Output.line(id) }
            case .table, .wide:
                for line in try await table(connection, columns: Screen.columns, now: .now) {
                    Output.line(line)
                }
            }
        }
    }

    /// The lines for a terminal with so many columns, or with `nil` for a pipe.
    func table(_ connection: Connection, columns: Int?, now: WallTime) async throws -> [String] {
        let isWide = list.output == .wide
        let compactWidth = isWide ? nil : columns
        func row(of task: TaskView) -> [String] {
            compactWidth == nil
                ? TaskTable.row(of: task, isWide: isWide) : CompactTaskTable.row(of: task, now: now)
        }
        let isSelective = all || since != nil || limit != nil || selector.isGiven || !state.isEmpty
        let (rows, hiddenCount) =
            columns == nil || isSelective
            ? try await selected(connection, row) : try await recent(connection, row)
        let lines =
            compactWidth.map { CompactTaskTable.lines(of: rows, width: $0) }
            ?? TaskTable.lines(of: rows, isWide: isWide)
        guard let columns, hiddenCount > 0 else { return lines }
        let hidden = "\(hiddenCount) older \(hiddenCount == 1 ? "task is" : "tasks are") hidden"
        let hint = isSelective ? "" : "; use --all, --since or --limit"
        return lines + [Screen.cut("\(hidden)\(hint).", to: columns)]
    }

    /// The state, with what it does not say: a wish that waits, an end that is not confirmed, a node
    /// that is out of reach.
    static func shownState(of task: TaskView) -> String {
        if task.unconfirmed { return "\(task.state) (unconfirmed)" }
        if task.waitsFor != nil, task.state != "queued", !task.isTerminal {
            return "\(task.state) (unreachable)"
        }
        return task.cancelRequested && !task.isTerminal ? "\(task.state) (canceling)" : task.state
    }

    /// The tasks that the options select.
    private func selected<Item>(
        _ connection: Connection, _ keep: (TaskView) -> Item
    ) async throws -> (items: [Item], omittedCount: Int) {
        let start = try since.map { try WallTime(option: "since", $0, now: .now) }
        return try await connection.tasks(
            in: state, selector.choice, window: TaskWindow(since: start, limit: limit),
            keeping: keep)
    }

    /// The rows of all unfinished tasks and of those that finished last; each begins with the ID.
    private func recent(
        _ connection: Connection, _ row: (TaskView) -> [String]
    ) async throws -> (items: [[String]], omittedCount: Int) {
        // In this order, a task that finishes between the two requests is not missed.
        let open = try await connection.tasks(
            in: TaskState.open, TaskFilter(), window: TaskWindow(), keeping: row)
        let finished = try await connection.tasks(
            in: TaskState.finished, TaskFilter(),
            window: TaskWindow(limit: ListCommand.recentCount, newest: .ended), keeping: row)
        let finishedIDs = Set(finished.items.map { $0[0] })
        let rows = open.items.filter { !finishedIDs.contains($0[0]) } + finished.items
        return (rows.sorted { $0[0] < $1[0] }, finished.omittedCount)
    }
}

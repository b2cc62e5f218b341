import APIClient
import ArgumentParser
import Console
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
            listed until its retention time is over (see 'client run --retain'). An array is one \
            line, with its members by state before the command.

            --unfetched lists your tasks whose results nobody has fetched, with their size and how \
            long they are kept, and marks those that are lost or have one copy. Get them with \
            'client cp', or give them up with 'client discard'.

            Examples:
              client list --unfetched
              client list --mine --since 2h
              client list --state running --label team=ml -o wide
            """, aliases: ["ps"])

    /// How many finished tasks a terminal shows unless options select others.
    static let recentCount = 20

    @OptionGroup var common: CommonOptions
    @OptionGroup var list: ListOptions
    @OptionGroup var selector: TaskSelector
    @Option(help: "Show only tasks in this state. Repeatable.") var state: [RunState] = []
    @Flag(
        help: "Show only your tasks with results that nobody has fetched; with --all, everyone's.")
    var unfetched = false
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
        let connection = try common.connection
        var writer = ListWriter()
        switch list.output {
        case .json:
            try await forEachSelected(connection) { try writer.element($0) }
            try writer.closeArray()
        case .name: try await forEachSelected(connection) { try writer.line($0.id) }
        case .table where unfetched:
            var tasks: [TaskView] = []
            try await forEachSelected(connection) { tasks.append($0) }
            let columns = Screen.columns
            let risks = tasks.isEmpty ? [] : await connection.endangeredResults()
            for line in ResultText.table(
                tasks, risks: risks, hasShortIDs: columns != nil, now: .now)
            {
                try writer.line(columns.map { Screen.cut(line, to: $0) } ?? line)
            }
        case .table, .wide:
            try await table(connection, columns: Screen.columns, now: .now) { try writer.line($0) }
        }
        try writer.flush()
    }

    /// Passes the table's lines to `take`; `columns` is the terminal's width, or `nil` for a pipe.
    func table(
        _ connection: Connection, columns: Int?, now: WallTime, _ take: (String) throws -> Void
    ) async throws {
        let isWide = list.isWide
        let isSelective =
            all || unfetched || since != nil || limit != nil || selector.isGiven || !state.isEmpty
        func forEachRow(_ row: (TaskView) -> [String], _ add: ([String]) throws -> Void)
            async throws -> Int
        {
            guard columns != nil, !isSelective else {
                return try await forEachSelected(connection) { try add(row($0)) }
            }
            let (rows, hiddenCount) = try await recent(connection, row)
            try rows.forEach(add)
            return hiddenCount
        }
        let hiddenCount: Int
        if let columns, !isWide {
            var rows: [[String]] = []
            hiddenCount = try await forEachRow(
                { CompactTaskTable.row(of: $0, now: now) }, { rows.append($0) })
            try CompactTaskTable.lines(of: rows, width: columns).forEach(take)
        } else {
            var table = try SpooledTable(header: TaskTable.header(isWide: isWide))
            hiddenCount = try await forEachRow(
                { TaskTable.row(of: $0, isWide: isWide) }, { try table.add($0) })
            try table.forEachLine(take)
        }
        guard let columns, hiddenCount > 0 else { return }
        let hidden = "\(hiddenCount) older \(hiddenCount == 1 ? "task is" : "tasks are") hidden"
        let hint = isSelective ? "" : "; use --all, --since or --limit"
        try take(Screen.cut("\(hidden)\(hint).", to: columns))
    }

    /// The task's state, annotated if it is canceling, unconfirmed, paused, held or unreachable.
    static func shownState(of task: TaskView) -> String {
        if task.unconfirmed { return "\(task.state) (unconfirmed)" }
        if task.pause != nil, !task.cancelRequested { return "\(task.state) (paused)" }
        if task.held == true, !task.cancelRequested { return "\(task.state) (held)" }
        // For an array, `waitsFor` need not mean an outage: reaching --max-parallel sets it too.
        let isNodeAway = task.array == nil || task.has(.memberAway)
        if task.waitsFor != nil, isNodeAway, task.state != .queued, !task.isTerminal {
            return "\(task.state) (unreachable)"
        }
        return task.cancelRequested && !task.isTerminal
            ? "\(task.state) (canceling)" : task.state.name
    }

    /// Calls `take` for each selected task, and returns how many older ones are left out.
    @discardableResult
    private func forEachSelected(_ connection: Connection, _ take: (TaskView) throws -> Void)
        async throws -> Int
    {
        let start = try WallTime(option: "since", since, now: .now)
        var selector = selector
        if unfetched, !all, !selector.owner.isGiven { selector.owner.mine = true }
        return try await selector.forEachTask(
            in: state, window: TaskWindow(since: start, limit: limit), isUnfetched: unfetched,
            connection, take)
    }

    /// The table rows for all unfinished tasks and the most recently finished ones; each row begins
    /// with the task's ID.
    private func recent(
        _ connection: Connection, _ row: (TaskView) -> [String]
    ) async throws -> (items: [[String]], omittedCount: Int) {
        // Fetch unfinished tasks before finished ones, so that a task that finishes between the two
        // requests is not missed.
        let open = try await connection.tasks(
            in: RunState.open, TaskFilter(), window: TaskWindow(), keeping: row)
        let finished = try await connection.tasks(
            in: RunState.finished, TaskFilter(),
            window: TaskWindow(limit: ListCommand.recentCount, newest: .ended), keeping: row)
        let finishedIDs = Set(finished.items.map { $0[0] })
        let rows = open.items.filter { !finishedIDs.contains($0[0]) } + finished.items
        return (rows.sorted { $0[0] < $1[0] }, finished.omittedCount)
    }
}

import APIClient
import ArgumentParser
import Console
import ControlAPI
import JobRuntime
import Model
import Submission
import Workspace

/// `client logs`: a task's output.
struct LogsCommand: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "logs", abstract: "Print a task's output.",
        discussion: """
            Works through any node, wherever the task ran. For an array, prints the output of the \
            chunks that have ended, in order of index; --tail then counts for each member. For a task \
            with --nodes, prints one rank after the other, or with --follow their lines as they come.

            Examples:
              client logs -f 3f9a
              client logs --since 10m --stderr 3f9a
              client logs 3f9a_17
            """)

    @OptionGroup var common: CommonOptions
    @Flag(
        name: [.customShort("f"), .long], help: "Keep printing new output until the task finishes.")
    var follow = false
    @Option(
        name: [.customShort("n"), .long],
        help: ArgumentHelp(
            "Start with this many of the last lines, or all (default: all).", valueName: "lines"))
    var tail: String?
    @Option(
        help: ArgumentHelp(
            "Show only this attempt, as numbered by 'client status'.", valueName: "number"))
    var attempt: UInt32?
    @Option(
        help: ArgumentHelp(
            "Show output since this time: a duration ago (10m), a timestamp "
                + "(2026-11-24T10:00:00, local time unless Z or an offset follows), or "
                + "seconds since 1970.", valueName: "time"))
    var since: String?
    @Option(
        help: ArgumentHelp(
            "Show output up to this time. Same formats as --since.", valueName: "time")) var until:
        String?
    @Flag(name: [.customShort("t"), .long], help: "Prefix each line with its timestamp.")
    var timestamps = false
    @Flag(help: "Show only standard output.") var stdout = false
    @Flag(help: "Show only standard error.") var stderr = false
    @Flag(help: "Prefix each line with the index of its array member, or its rank, and a tab.")
    var tag = false
    @OptionGroup var rank: RankOption
    @Argument(help: .taskOrMember) var id: String

    func run() async throws {
        let selection = try selection()
        var connection = try common.connection
        // Resolve the full ID now: a partial ID may become ambiguous later.
        let task = try await connection.findTask(id)
        try task.check(rank: rank.number)
        connection = connection.following([task])
        if task.array != nil {
            if follow { await noteRunningMembers(of: task, connection) }
            try await printArray(task.id, selection, connection)
            if !follow { await noteRunningMembers(of: task, connection) }
            return
        }
        guard !tag || task.ranks != nil else {
            throw ClientFailure("--tag needs an array or ranks, and \(id) has neither")
        }
        let lines = LogLines(hasTimes: timestamps, isTagged: tag, urgentRank: rank.number)
        let ending = try await Attachment(to: task.id, selection, lines, connection).print(
            follows: follow)
        if let gap = ending.gap { throw ClientFailure(gap) }
        if ending.hasGap, task.ranks != nil {
            throw ClientFailure("some of the ranks' output is missing")
        }
    }

    /// Tells the user how to read the output of array members that are still running, since it is
    /// not yet in the array's log.
    private func noteRunningMembers(of array: TaskView, _ connection: Connection) async {
        guard !array.isTerminal, let counts = array.array?.counts, counts[.running] > 0 else {
            return
        }
        let running = try? await connection.runningChunks(limit: 10_000).firstMembers(of: [array.id]
        )
        let word = id == array.name ? id : CompactTaskTable.shortID(array.id)
        Output.notice(
            "the output of a running member comes here when it has ended; to see it now, run: client logs -f "
                + "\(word)_\(running?.first.map { "\($0.index)" } ?? "INDEX"); for each one's last line: client "
                + "compare \(word)")
    }

    private func printArray(_ array: String, _ selection: LogSelection, _ connection: Connection)
        async throws
    {
        var printer = MemberPrinter()
        if tag { printer.tag = { "\($0)" } }
        if timestamps { printer.stamps = LineTimestamper() }
        var output = ArrayOutput(of: array, connection, keepsOrder: true, printer: printer)
        do {
            try await output.printLog(selection: selection, follows: follow)
        } catch let failure as WriteFailure {
            throw failure.ending(errorCode: 1)
        }
        if output.printer.hasGap { throw ClientFailure("some of the array's output is missing") }
    }

    func selection() throws -> LogSelection {
        var selection = LogSelection()
        selection.tail = tail.flatMap { UInt32($0) }
        if let tail, tail != "all", selection.tail == nil {
            throw ClientFailure("--tail \(tail): expected a number of lines, or all")
        }
        (selection.attempt, selection.rank, selection.hasTimes) = (attempt, rank.number, timestamps)
        selection.isError = stdout == stderr ? nil : stderr
        // Resolve relative times once, so that a reconnect doesn't shift them.
        let now = WallTime.now
        selection.since = try WallTime(option: "since", since, now: now)
        selection.until = try WallTime(option: "until", until, now: now)
        return selection
    }
}

/// `client cancel`: ends tasks.
struct CancelCommand: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "cancel", abstract: "Cancel tasks.",
        discussion: """
            A running task gets its stop signal (SIGTERM by default), then SIGKILL after its \
            grace period. A canceled task is not restarted. Canceling an array stops its running \
            members, and starts no more.

            Canceling a task twice is not an error. Canceling a task that finished in another way \
            is. --name, --label, --mine and --submitter select only unfinished tasks. A name in \
            place of an ID is refused if it could mean several tasks; --name selects them all.

            Examples:
              client cancel --label batch=42
              client cancel --mine --state queued
            """)

    @OptionGroup var common: CommonOptions
    @OptionGroup var targets: OpenTargets

    func run() async throws {
        let connection = try common.connection
        if targets.state == nil, targets.all.selector.isGiven, try await cancelSelected(connection)
        {
            return
        }
        let tasks = try await targets.tasks(connection)
        try await connection.askOfEach(tasks) { try await connection.cancel($0) }
        if tasks.count == 1 { try? await nameChildren(of: tasks[0], connection) }
    }

    /// Lists a canceled head job's child tasks, which keep running.
    private func nameChildren(of id: String, _ connection: Connection) async throws {
        let head = try await connection.findTask(id)
        guard head.spec?.container.withClient == true else { return }
        var children: [String] = []
        try await connection.forEachTask(in: RunState.open, submitter: head.submitter) {
            if $0.headTask == head.id, !$0.cancelRequested { children.append($0.id) }
        }
        guard !children.isEmpty else { return }
        Output.notice(
            "the tasks that it has submitted go on; to stop them, run: client cancel "
                + children.joined(separator: " "))
    }

    /// Asks the node to cancel all selected tasks in one request; returns `false` if the node is
    /// too old for that.
    private func cancelSelected(_ connection: Connection) async throws -> Bool {
        let selector = targets.all.selector
        let request = CancelRequest(
            names: selector.name, labels: selector.label,
            submitter: try await selector.owner.name(on: connection))
        let count = try await connection.cancel(all: request)
        guard count != 0 else { throw selector.absence(in: RunState.open) }
        return count != nil
    }
}

/// `client wait`: blocks until tasks have ended.
struct WaitCommand: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "wait",
        abstract: "Wait for tasks to finish.",
        discussion: """
            Prints the final state of each task, and exits with the exit code of the first listed \
            task that failed. With several tasks, each line starts with the task ID. A name in \
            place of an ID means the newest task of that name. --name, --label, --mine and \
            --submitter select all matching tasks, including finished ones that are still \
            retained.

            Example:
              client wait --label batch=42
            """)

    @OptionGroup var common: CommonOptions
    @OptionGroup var targets: TaskTargets

    func run() async throws {
        let connection = try common.connection
        // Exclude the task that runs this command, which would wait for itself forever.
        let own = targets.selector.isGiven ? Variables.own.listedTask : nil
        let ids = try await targets.tasks(in: [], connection).filter { $0 != own }
        var tasks: [TaskView] = []
        // Look up all tasks first, so that a mistyped ID fails now and not after hours.
        for id in ids { tasks.append(try await connection.findTask(id)) }
        var ends = TaskWaiter(of: tasks, connection)
        var code: Int32 = 0
        for (task, spec) in tasks.map({ ($0.id, $0.spec) }) {
            let end = try await ends.end(of: task)
            Output.line(tasks.count > 1 ? "\(task) \(end.state)" : end.state.name)
            await Steps.showLostChanges(for: end, sentAs: spec, connection)
            let advice = await RetryAdvice(for: end, connection)
            let own = TaskEnd.code(
                ofAwaited: end, name: tasks.count > 1 ? task : nil, advice: advice)
            if code == 0 {
                code = own
                await OutputTail.show(for: end, connection)
                await NetworkHint.show(for: end, connection)
            }
        }
        throw ClientExit(code)
    }
}

/// `client why`: why no node has taken a task.
struct WhyCommand: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "why", abstract: "Explain why a task is still queued.",
        discussion: """
            Shows, for each node, why it has not claimed the task: for example, which parent \
            the task waits for. Then shows the reason for the whole cluster, with the remedy and \
            the time left where they are known, and what is ahead of the task in the queue.
            """)

    @OptionGroup var common: CommonOptions
    @OptionGroup var list: ListOptions
    @Argument(help: .taskIDOrName) var id: String

    func run() async throws {
        let task = try await common.connection.findTask(id)
        let reasons = try await common.connection.why(task.id).sorted { $0.node < $1.node }
        try list.show(reasons, name: \.node) { reasons in
            var table = Table(header: ["NODE", "REASON"])
            table.rows += reasons.map { [$0.node, $0.reason] }
            var summary = Fields.lines(of: reasons.first?.waiting.map(StatusPage.fields) ?? [])
            summary += Fields.lines(of: [("Paused", task.pause?.text)])
            if let ahead = reasons.first?.ahead { summary.append("Ahead of this task: \(ahead).") }
            let sections = [table.lines, RankText.table(of: task), summary].filter { !$0.isEmpty }
            return Array(sections.joined(separator: [""]))
        }
        if [.table, .wide].contains(list.output) {
            await OutputTail.show(for: task, try common.connection)
        }
    }
}

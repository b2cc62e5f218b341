import APIClient
import ArgumentParser
import Console
import ControlAPI
import JobRuntime
import Model
import Submission
import Workspace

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
        if targets.state == nil, targets.all.selector.isGiven {
            return try await cancelSelected(connection)
        }
        let tasks = try await targets.tasks(connection)
        var rest = tasks
        if tasks.count > Connection.requestsMax {
            let ids = try await connection.wholeIDs(of: tasks)
            let canceled = try await connection.cancel(many: Array(ids.values))
            rest.removeAll { ids[$0].map(canceled.contains) == true }
        }
        try await connection.askOfEach(rest) { try await connection.cancel($0) }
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

    /// Asks the node to cancel all selected tasks in one request.
    private func cancelSelected(_ connection: Connection) async throws {
        let selector = targets.all.selector
        let request = CancelRequest(
            names: selector.name, labels: selector.label,
            submitter: try await selector.owner.name(on: connection))
        let count = try await connection.cancel(all: request)
        guard count != 0 else { throw selector.absence(in: RunState.open) }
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
        var (code, unfetched) = (Int32(0), [String]())
        for (task, spec) in tasks.map({ ($0.id, $0.spec) }) {
            let end = try await ends.end(of: task)
            Output.line(tasks.count > 1 ? "\(ShortID.shown(task)) \(end.state)" : end.state.name)
            if end.state == .complete, end.results?.isAwaited == true { unfetched.append(task) }
            await Steps.showLostChanges(for: end, sentAs: spec, connection)
            let advice = await RetryAdvice(for: end, connection)
            let own = TaskEnd.code(
                ofAwaited: end, name: tasks.count > 1 ? task : nil, advice: advice)
            if code == 0 { await OutputTail.show(for: end, connection) }
            let isLacking = await EndHints.showLookups(
                of: end, sentAs: spec, asks: tasks.count == 1, connection)
            if code == 0 {
                code = own
                await FailureHint.show(for: end, lacksHomeFiles: isLacking, connection)
            }
        }
        if let first = unfetched.first {
            let others = unfetched.count > 1 ? ", and likewise for \(unfetched.count - 1) more" : ""
            Output.notice("to get the task's files\(others), run: client cp \(ShortID.of(first)):")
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

import ArgumentParser
import ControlAPI
import Foundation
import Model
import NIOCore
import NIOHTTP1

/// The states of a task.
enum TaskState: String, ExpressibleByArgument, CaseIterable {
    case queued, claimed, running, complete, failed, canceled, lost

    /// Those of tasks that have not ended.
    static let open = [queued, claimed, running]
}

/// `client list`: all tasks.
struct ListCommand: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "list", abstract: "List tasks.",
        discussion: """
            Lists queued, running and finished tasks in order of submission. A finished task is \
            listed until its retention time is over (see 'client run --retain').

            Example:
              client list --state running --label team=ml -o wide
            """, aliases: ["ps"])

    @OptionGroup var common: CommonOptions
    @OptionGroup var list: ListOptions
    @OptionGroup var selector: TaskSelector
    @Option(help: "Show only tasks in this state. Repeatable.")
    var state: [TaskState] = []

    func run() async throws {
        // Of a million tasks only what is shown is kept; and nothing is shown of a part of them.
        var tasks: [TaskView] = []
        var names: [String] = []
        let isWide = list.output == .wide
        var table = ListCommand.table([], isWide: isWide)
        try await reporting {
            try await Connection(common.node).forEachTask(in: state, selector.choice) { task in
                switch list.output {
                case .json: tasks.append(task)
                case .name: names.append(task.id)
                case .table, .wide: table.rows.append(ListCommand.row(of: task, isWide: isWide))
                }
            }
        }
        switch list.output {
        case .json: Output.line(try json(tasks))
        case .name: for name in names { Output.line(name) }
        case .table, .wide: for line in table.lines { Output.line(line) }
        }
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

    static func table(_ tasks: [TaskView], isWide: Bool) -> Table {
        var table = Table(
            header: ["ID", "STATE", "EXIT", "NODE", "ATTEMPT", "SUBMITTED", "NAME", "COMMAND"]
                + (isWide ? ["LABELS", "TOKEN", "STARTED", "ENDED", "REASON"] : []))
        table.rows += tasks.map { row(of: $0, isWide: isWide) }
        return table
    }

    private static func row(of task: TaskView, isWide: Bool) -> [String] {
        let command = task.command.joined(separator: " ").replacing("\n", with: " ")
        var row = [
            task.id, shownState(of: task),
            task.exitCode.map { "\($0)" } ?? "-", task.node ?? "-", "\(task.attempt)",
            ClockZone.local.text(task.submitted), task.name ?? "-",
            isWide ? command : String(command.prefix(48)),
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
        return row
    }
}

/// `client status`: one task.
struct StatusCommand: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "status", abstract: "Show the details of a task.",
        discussion: """
            Shows the task's state, a 'client run' command line that submits the same task, its \
            resource usage once it has finished, and its attempts. The values of environment \
            variables are not shown.
            """)

    @OptionGroup var common: CommonOptions
    @OptionGroup var list: ListOptions
    @Argument(help: "Task ID, or a unique prefix or suffix.") var id: String

    func run() async throws {
        let task = try await reporting {
            try await Connection(common.node).ask(
                .GET, try Connection.task(id), as: TaskView.self)
        }
        switch list.output {
        case .json: Output.line(try json(task))
        case .name: Output.line(task.id)
        case .table, .wide:
            for line in ListCommand.table([task], isWide: list.output == .wide).lines {
                Output.line(line)
            }
            if let spec = task.spec { Output.line(RunLine(spec).text) }
            if !task.reason.isEmpty { Output.line(task.reason) }
            if let usage = task.usage { Output.line(UsageText.line(usage)) }
            if let waitsFor = task.waitsFor { Output.line(waitsFor) }
            guard !task.attempts.isEmpty else { return }
            Output.line("")
            for line in StatusCommand.table(of: task.attempts).lines { Output.line(line) }
        }
    }
}

extension StatusCommand {
    /// The history: who tried when, under which token, and what came of it.
    static func table(of attempts: [AttemptView]) -> Table {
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
                    "\(attempt.attempt)", attempt.state, attempt.exitCode.map { "\($0)" } ?? "-",
                    attempt.node, attempt.token,
                ] + times + [attempt.reason.isEmpty ? "-" : attempt.reason])
        }
        return table
    }
}

/// `client logs`: a task's output.
struct LogsCommand: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "logs", abstract: "Print a task's output.",
        discussion: """
            Works through any node, wherever the task ran.

            Examples:
              client logs -f 3f9a
              client logs --since 10m --stderr 3f9a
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
    @Argument(help: "Task ID, or a unique prefix or suffix.") var id: String

    func run() async throws {
        try await reporting {
            let selection = try selection()
            let connection = try Connection(common.node)
            let isBoth = stdout == stderr
            // The whole ID: a part of it may fit more tasks by and by.
            let task = try await connection.ask(
                .GET, try Connection.task(id), as: TaskView.self)
            let attachment = Attachment(
                connection: connection, task: task.id, showsStdout: isBoth || stdout,
                showsStderr: isBoth || stderr, isInteractive: false,
                isOfOneAttempt: attempt != nil, selection: selection,
                stamps: timestamps ? LineTimestamper() : nil)
            guard follow else { return try await attachment.showOnce() }
            if let gap = try await attachment.follow().gap { throw ClientFailure(gap) }
        }
    }

    /// What of the output is asked for, as parameters of the request.
    func selection() throws -> [String] {
        var parameters: [String] = []
        if let tail, tail != "all" {
            guard let count = UInt32(tail) else {
                throw ClientFailure("--tail \(tail): expected a number of lines, or all")
            }
            parameters.append("tail=\(count)")
        }
        if let attempt { parameters.append("attempt=\(attempt)") }
        if stdout != stderr { parameters.append("stream=\(stdout ? "stdout" : "stderr")") }
        if timestamps { parameters.append("timestamps=true") }
        // Durations count from now, also when the connection is made anew: they are settled here.
        let now = WallTime(milliseconds: Int64(Date().timeIntervalSince1970 * 1_000))
        for (name, text) in [("since", since), ("until", until)] {
            guard let text else { continue }
            let time: WallTime
            do {
                time = try Quantities.time(text, now: now, zone: .local)
            } catch {
                throw ClientFailure("--\(name): \(error.description)")
            }
            parameters.append("\(name)=\(Quantities.text(time))")
        }
        return parameters
    }
}

/// `client cancel`: ends tasks.
struct CancelCommand: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "cancel", abstract: "Cancel tasks.",
        discussion: """
            A running task gets its stop signal (SIGTERM by default), then SIGKILL after its \
            grace period. A canceled task is not restarted.

            Canceling a task twice is not an error. Canceling a task that finished in another way \
            is. --name and --label select only unfinished tasks.

            Example:
              client cancel --label batch=42
            """)

    @OptionGroup var common: CommonOptions
    @OptionGroup var selector: TaskSelector
    @Argument(help: ArgumentHelp("Task IDs, or unique prefixes or suffixes.", valueName: "id"))
    var ids: [String] = []

    func validate() throws { try selector.check(ids) }

    func run() async throws {
        let connection = try await reporting { try Connection(common.node) }
        let tasks = try await selector.tasks(or: ids, in: TaskState.open, connection)
        try await connection.askOfEach(tasks) { id in
            _ = try await connection.ask(.POST, "\(try Connection.task(id))/cancel")
        }
    }
}

/// `client wait`: stays until tasks have ended.
struct WaitCommand: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "wait",
        abstract: "Wait for tasks to finish.",
        discussion: """
            Prints the final state of each task, and exits with the exit code of the first listed \
            task that failed. With several tasks, each line starts with the task ID. --name and \
            --label also select finished tasks that are still retained.

            Example:
              client wait --label batch=42
            """)

    @OptionGroup var common: CommonOptions
    @OptionGroup var selector: TaskSelector
    @Argument(help: ArgumentHelp("Task IDs, or unique prefixes or suffixes.", valueName: "id"))
    var ids: [String] = []

    func validate() throws { try selector.check(ids) }

    func run() async throws {
        try await reporting(code: 125) {
            let connection = try Connection(common.node)
            let ids = try await selector.tasks(or: ids, in: [], connection)
            var tasks: [TaskView] = []
            // All are looked up first: a mistyped ID must not come out after hours.
            for id in ids {
                tasks.append(
                    try await connection.ask(.GET, try Connection.task(id), as: TaskView.self))
            }
            var ends = TaskWaiter(of: tasks, connection)
            var code: Int32 = 0
            for task in tasks.map(\.id) {
                let end = try await ends.end(of: task)
                Output.line(tasks.count > 1 ? "\(task) \(end.state)" : end.state)
                let own = Attachment.code(of: end, name: tasks.count > 1 ? task : nil)
                if code == 0 { code = own }
            }
            throw ExitCode(code)
        }
    }
}

/// `client why`: why no node has taken a task.
struct WhyCommand: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "why", abstract: "Explain why a task is still queued.",
        discussion: """
            Shows, for each node, why it has not claimed the task.
            """)

    @OptionGroup var common: CommonOptions
    @OptionGroup var list: ListOptions
    @Argument(help: "Task ID, or a unique prefix or suffix.") var id: String

    func run() async throws {
        let reasons = try await reporting {
            try await Connection(common.node).ask(
                .GET, "\(try Connection.task(id))/why", as: [WhyView].self
            ).sorted { $0.node < $1.node }
        }
        switch list.output {
        case .json: Output.line(try json(reasons))
        case .name: for reason in reasons { Output.line(reason.node) }
        case .table, .wide:
            var table = Table(header: ["NODE", "REASON"])
            table.rows += reasons.map { [$0.node, $0.reason] }
            for line in table.lines { Output.line(line) }
        }
    }
}

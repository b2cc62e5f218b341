import ArgumentParser
import ControlAPI
import Model
import NIOHTTP1

/// `client schedule`: commands that run again and again.
struct ScheduleCommand: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "schedule", abstract: "Run commands at the times of a cron expression.",
        discussion: """
            A schedule belongs to the cluster, and goes on when the node that added it is lost. \
            Each run is a task with the schedule's name.
            """,
        subcommands: [
            ScheduleAddCommand.self, ScheduleListCommand.self, ScheduleStatusCommand.self,
            ScheduleRunsCommand.self, SchedulePauseCommand.self, ScheduleResumeCommand.self,
            ScheduleRunNowCommand.self, ScheduleRemoveCommand.self,
        ], defaultSubcommand: ScheduleListCommand.self)
}

/// The schedule that a command acts on.
struct ScheduleTarget: ParsableArguments {
    @OptionGroup var common: CommonOptions
    @Argument(help: "Schedule name or ID, or a unique prefix or suffix of the ID.")
    var schedule: String

    func ask<Answer: Decodable>(_ method: HTTPMethod, _ suffix: String = "", as _: Answer.Type)
        async throws -> Answer
    {
        try await reporting {
            try await ScheduleAPI(connection: Connection(common.node))
                .ask(method, schedule: schedule, suffix)
        }
    }
}

/// `client schedule list`: all schedules.
struct ScheduleListCommand: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "list", abstract: "List schedules with their next and last run.",
        discussion: """
            Times are in this machine's time zone. If a schedule cannot start runs, a line below \
            the table says why.
            """, aliases: ["ls"])

    @OptionGroup var common: CommonOptions
    @OptionGroup var list: ListOptions

    func run() async throws {
        let schedules = try await reporting {
            try await ScheduleAPI(connection: Connection(common.node)).list()
        }
        switch list.output {
        case .json: Output.line(try json(schedules))
        case .name: for schedule in schedules { Output.line(schedule.name) }
        case .table, .wide:
            let isWide = list.output == .wide
            let now = isWide || Screen.columns == nil ? nil : WallTime.now
            for line in ScheduleText.table(schedules, isWide: isWide, relativeTo: now) {
                Output.line(line)
            }
        }
    }
}

/// `client schedule status`: one schedule.
struct ScheduleStatusCommand: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "status", abstract: "Show the details of a schedule.",
        discussion: """
            Includes a command line that adds the same schedule. The values of environment \
            variables are not shown.
            """)

    @OptionGroup var list: ListOptions
    @OptionGroup var target: ScheduleTarget

    func run() async throws {
        let schedule = try await target.ask(.GET, as: ScheduleView.self)
        switch list.output {
        case .json: Output.line(try json(schedule))
        case .name: Output.line(schedule.name)
        case .table, .wide: for line in ScheduleText.page(schedule, now: .now) { Output.line(line) }
        }
    }
}

/// `client schedule runs`: a schedule's history.
struct ScheduleRunsCommand: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "runs", abstract: "List the runs of a schedule, including skipped ones.",
        discussion: """
            Lists the oldest first. Runs that were skipped in a row share one line. Each run is a \
            task, so 'client logs', 'status', 'cp' and 'cancel' take its ID. -o name prints the \
            IDs of the runs that were not skipped.

            Example:
              client logs "$(client schedule runs backup -o name | tail -1)"
            """)

    @OptionGroup var list: ListOptions
    @OptionGroup var target: ScheduleTarget

    func run() async throws {
        let runs = try await target.ask(.GET, "/runs", as: [ScheduleRunView].self)
        switch list.output {
        case .json: Output.line(try json(runs))
        case .name:
            for run in runs where run.state != "skipped" { run.task.map { Output.line($0.id) } }
        case .table, .wide:
            let isCompact = list.output == .table && Screen.columns != nil
            for line in ScheduleText.table(runs, hasShortIDs: isCompact, now: .now) {
                Output.line(line)
            }
        }
    }
}

/// `client schedule pause`: starts no more runs for now.
struct SchedulePauseCommand: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "pause", abstract: "Skip a schedule's runs until it is resumed.",
        discussion: "Runs that have started go on.")

    @OptionGroup var target: ScheduleTarget

    func run() async throws { _ = try await target.ask(.POST, "/pause", as: ScheduleView.self) }
}

/// `client schedule resume`: ends a pause.
struct ScheduleResumeCommand: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "resume", abstract: "Resume a paused schedule.",
        discussion: "Runs that were due during the pause stay skipped.")

    @OptionGroup var target: ScheduleTarget

    func run() async throws {
        let schedule = try await target.ask(.POST, "/resume", as: ScheduleView.self)
        if let time = ScheduleText.time(schedule.nextRun, now: .now) {
            Output.error("client: next run: \(time)")
        }
    }
}

/// `client schedule run-now`: one extra run.
struct ScheduleRunNowCommand: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "run-now", abstract: "Start an extra run of a schedule.",
        discussion: """
            Prints the run's task ID. It also works while the schedule is paused. With --overlap \
            forbid, the run waits for earlier runs to end.

            Example:
              client logs -f "$(client schedule run-now backup)"
            """)

    @Option(help: .ack) var ack: String?
    @OptionGroup var target: ScheduleTarget

    func run() async throws {
        let schedule = try await target.ask(.GET, as: ScheduleView.self)
        let reply = try await reporting {
            try await Submission(
                connection: Connection(target.common.node),
                run: RetryRequest(id: RunCommand.newID(), ack: ack), of: schedule
            ).submit()
        }
        if let notice = reply.notice { Output.error("client: \(notice)") }
        Output.line(reply.task.id)
    }
}

/// `client schedule rm`: ends a schedule.
struct ScheduleRemoveCommand: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "rm", abstract: "Remove a schedule.",
        discussion: "Runs that have started go on; stop them with 'client cancel --name NAME'.",
        aliases: ["remove"])

    @OptionGroup var target: ScheduleTarget

    func run() async throws { _ = try await target.ask(.DELETE, as: ScheduleView.self) }
}

import APIClient
import ArgumentParser
import Console
import ControlAPI
import Model

/// `client schedule`: manages recurring tasks.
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

    var connection: Connection { get throws { try common.connection } }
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
        let now = list.isWide || Screen.columns == nil ? nil : WallTime.now
        try list.show(try await common.connection.schedules(), name: \.name) {
            ScheduleText.table($0, isWide: list.isWide, relativeTo: now)
        }
    }
}

/// `client schedule status`: shows one schedule.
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
        let schedule = try await target.connection.schedule(target.schedule)
        switch list.output {
        case .json: try Output.json(schedule)
        case .name: Output.line(schedule.name)
        case .table, .wide:
            let page = ScheduleText.page(schedule, now: .now)
            Output.lines(page.map { list.shown($0, except: schedule.command) })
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
        let runs = try await target.connection.runs(of: target.schedule)
        let isCompact = list.output == .table && Screen.columns != nil
        try list.show(
            runs, name: { $0.state == .skipped ? nil : $0.task?.id },
            table: { ScheduleText.table($0, hasShortIDs: isCompact, now: .now) })
        // A run that is due in the future shows that a clock was ahead.
        let now = Quantities.text(WallTime.now)
        guard runs.contains(where: { $0.due ?? now > now }) else { return }
        Output.notice(try? await target.connection.schedule(target.schedule).waitsFor)
    }
}

/// `client schedule pause`: starts no more runs for now.
struct SchedulePauseCommand: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "pause", abstract: "Skip a schedule's runs until it is resumed.",
        discussion: "Runs that have started go on.")

    @OptionGroup var target: ScheduleTarget

    func run() async throws {
        _ = try await target.connection.set(schedule: target.schedule, isPaused: true)
    }
}

/// `client schedule resume`: ends a pause.
struct ScheduleResumeCommand: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "resume", abstract: "Resume a paused schedule.",
        discussion: "Runs that were due during the pause stay skipped.")

    @OptionGroup var target: ScheduleTarget

    func run() async throws {
        let schedule = try await target.connection.set(schedule: target.schedule, isPaused: false)
        if let time = ScheduleText.time(schedule.nextRun, now: .now) {
            Output.notice("next run: \(time)")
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
        let schedule = try await target.connection.schedule(target.schedule)
        let reply = try await target.connection.runNow(schedule, ack: ack)
        Output.notice(reply.notice)
        Output.line(ShortID.shown(reply.task.id))
    }
}

/// `client schedule rm`: ends a schedule.
struct ScheduleRemoveCommand: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "rm", abstract: "Remove a schedule.",
        discussion: "Runs that have started go on; stop them with 'client cancel --name NAME'.",
        aliases: ["remove"])

    @OptionGroup var target: ScheduleTarget

    func run() async throws { try await target.connection.remove(schedule: target.schedule) }
}

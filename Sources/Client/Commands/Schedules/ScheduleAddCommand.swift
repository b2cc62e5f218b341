import APIClient
import ArgumentParser
import Console
import ControlAPI
import Model
import Submission
import Workspace

/// `client schedule add`: runs a command at the times of a cron expression.
struct ScheduleAddCommand: SubmittingCommand {
    static let configuration = CommandConfiguration(
        commandName: "add", abstract: "Add a schedule.",
        usage: "client schedule add <name> --cron <expression> [<options>] <command> ...",
        discussion: """
            Prints the schedule's ID. Options must come before the command. Those of 'client run' \
            apply to each run, except --name, --stdin, --tty, --at, --upload-from and --restart \
            always. Files are uploaded and the image is looked up once, now. Without overlap, each run \
            starts from the files of the last complete one; get them with 'client cp'. To change a schedule, remove it and add it again.

            The expression has the five fields of crontab(5): minute, hour, day of month, month \
            and day of week. It may also be @hourly, @daily, @weekly, @monthly or @yearly.

            Examples:
              client schedule add backup --cron '30 2 * * mon-fri' ./backup.sh
              client schedule add poll --cron '*/5 * * * *' --tz UTC --timeout 4m ./poll.py
              client schedule add report --cron @daily --deadline 2h --image app make
            """)

    @OptionGroup var common: CommonOptions
    @Option(help: ArgumentHelp("When to run. Required; quote it.", valueName: "expression"))
    var cron: String?
    @Option(
        help: ArgumentHelp(
            "IANA time zone of the expression, such as Europe/Berlin (default: this machine's, "
                + "or else UTC).", valueName: "zone"))
    var tz: String?
    @Option(
        help: ArgumentHelp(
            "Whether a run may start while an earlier one has not ended: forbid or allow "
                + "(default: forbid).", valueName: "policy"))
    var overlap: String?
    @Option(
        help: ArgumentHelp(
            "Skip a run that cannot start within this time (default: until the next is due).",
            valueName: "duration"))
    var deadline: String?
    @Option(help: .pull) var pull: PullPolicy?
    @Option(help: .ack) var ack: String?
    @OptionGroup(title: "File options") var files: FileArguments
    @OptionGroup(title: "Task options") var task: TaskArguments
    @OptionGroup(title: "Resource and scheduling options") var placement: PlacementArguments
    @OptionGroup(title: "Restart and timeout options") var lifetime: LifetimeArguments
    @OptionGroup(title: "Container options") var container: ContainerArguments
    @Argument(
        parsing: .captureForPassthrough,
        help: "Program and arguments. Optional if --image has a default command.")
    var command: [String] = []

    /// Parses the command line again, with the schedule's name moved to `--name`.
    ///
    /// The first parse stops at the positional name, and mistakes it for the task's command.
    func takingName(from words: [String]) throws -> any ParsableCommand {
        try refuseUnknownOption()
        if command.isEmpty { try refuseCrontabLine() }
        guard let name = command.first, name != "--", task.name == nil else {
            throw Self.misuse("specify the name as the first argument")
        }
        guard TaskFilter.isName(name) else {
            throw Self.misuse(
                "\(Shell.quoted(name)) is not a valid name; use up to "
                    + "\(TaskFilter.nameSizeBytesMax) letters, digits, '_', '.' or '-'")
        }
        var words = words
        words[words.count - command.count] = "--name=\(name)"
        let named = try ClientCommand.parseAsRoot(words)
        guard (named as? Self)?.task.name ?? name == name else {
            throw Self.misuse("runs have the schedule's name; omit --name")
        }
        return named
    }

    func run() async throws {
        do {
            try await reporting { try await add() }
        } catch var failure as ClientFailure where failure.code == 125 {
            // Errors from code shared with `client run` carry that command's name and exit code, so
            // relabel them.
            (failure.command, failure.code) = ("schedule add", 1)
            if failure.consequence != nil { failure.consequence = "no schedule was added" }
            throw failure
        }
    }

    /// Validates the options locally, and builds the requests for the schedule and its task.
    func request(zone: String) throws -> (AddScheduleRequest, RunRequest) {
        try refuseUnknownOption()
        try refuseOptionsOfSingleRuns()
        try refuseCrontabLine()
        guard let cron else { throw Self.misuse("specify --cron, before the command") }
        guard !command.withoutSeparator.isEmpty || task.image != nil else {
            throw Self.misuse("specify a command")
        }
        var run = try sharedRequest(for: .schedule)
        run.settleDefaults(for: .schedule)
        run.files.noDelete = true
        if overlap != "allow", run.spec.nodes == nil { run.spec.sequence = true }
        var request = AddScheduleRequest(cron: cron, spec: try run.checkedSpec())
        (request.timeZone, request.overlap, request.ack) = (zone, overlap, ack)
        request.deadlineSeconds = try RunRequest.reading("--deadline", deadline, Quantities.seconds)
        do {
            _ = try request.schedule()
        } catch {
            let flag = error.field == "overlap" ? "--overlap" : "--deadline"
            throw ClientFailure("schedule add: \(flag): \(error.cause)")
        }
        return (request, run)
    }

    private func add() async throws {
        let localZone = LocalZone.name()
        let zone = tz ?? localZone ?? "UTC"
        var (request, run) = try request(zone: zone)
        let connection = try common.connection
        // Check the cron expression before a long upload or pull.
        try await connection.check(cron: request.cron, zone: zone)
        let (id, submission) = try await run.prepare(on: connection)
        (request.id, request.spec) = (id, try submission.uploadedSpec())
        let reply = try await connection.add(request)
        Output.notice(reply.notice)
        let origin =
            localZone == nil ? "this machine's has no IANA name" : "this machine's"
        Output.notice(
            "time zone \(zone)" + (tz == nil ? " (\(origin); see --tz)" : "")
                + "; first run: \(ScheduleText.time(reply.schedule.nextRun, now: .now) ?? "unknown")"
        )
        if reply.schedule.spec?.files != nil {
            Output.notice("output files are \(ResultText.scheduleBound)")
        }
        Output.line(ShortID.shown(reply.schedule.id))
    }

    /// Rejects an unknown option, which the parser treats as the command.
    private func refuseUnknownOption() throws {
        guard let word = command.first, word.hasPrefix("-"), word != "--" else { return }
        if word == "-h" { throw CleanExit.message(ShortHelp.scheduleAdd) }
        if word == "--help" { throw CleanExit.helpRequest(self) }
        let isOfRun = UnknownOption.isOption(word, of: RunCommand.self)
        if isOfRun { throw Self.misuse("\(word) cannot be used with a schedule") }
        let option = UnknownOption(command, of: Self.self)
        guard option.advice != nil else { throw Self.misuse(option.message) }
        throw ClientFailure("schedule add: \(option.message)", code: 64)
    }

    private func refuseCrontabLine() throws {
        guard let line = cron.flatMap(CrontabLine.init) else { return }
        // Drop /etc/crontab's user field, and use a shell where needed, as cron does.
        let script = line.command.trimmingPrefix("root ").drop(while: \.isWhitespace)
        var words = script.split(whereSeparator: \.isWhitespace).map(String.init)
        if words.contains(where: { Shell.quoted($0) != $0 }) || words[0].contains("=") {
            words = ["sh", "-c", String(script)]
        }
        if !command.isEmpty { words = command }
        let meant = [task.name ?? "NAME", "--cron", line.times] + words
        throw ClientFailure(
            "schedule add: --cron takes only the times of a crontab line, and the command comes "
                + "last: client schedule add \(Shell.line(meant))", code: command.isEmpty ? 64 : 1)
    }

    private func refuseOptionsOfSingleRuns() throws {
        let refusals = [
            (task.stdin, "--stdin", "nobody is attached to a run"),
            (task.tty, "--tty", "nobody is attached to a run"),
            (placement.notBefore != nil, "--at", "--cron sets the times"),
            (!files.uploadFrom.isEmpty, "--upload-from", "runs cannot depend on other tasks"),
            (files.delete, "--delete", "the files of a run do not come back by themselves"),
            (lifetime.restart == "always", "--restart always", "the first run would never end"),
        ]
        for (isGiven, flag, cause) in refusals where isGiven {
            throw ClientFailure(
                "schedule add: \(flag) cannot be used with a schedule: \(cause)", code: 64)
        }
    }

    private static func misuse(_ cause: String) -> ClientFailure {
        ClientFailure(
            "schedule add: \(cause); for example: client schedule add backup --cron '30 2 * * *' "
                + "./backup.sh", code: 64)
    }
}

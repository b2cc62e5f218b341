import APIClient
import ArgumentParser
import Console
import ControlAPI
import Model
import Slurm
import Submission

/// `client logs`: a task's output.
struct LogsCommand: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "logs", abstract: "Print a task's output.",
        discussion: """
            Works through any node, wherever the task ran. For an array, prints the output of the \
            chunks that have ended, in order of index; --tail then counts for each member. For a task \
            with --nodes, prints one rank after the other, or with --follow their lines as they come. \
            For a batch job, prints the files of its --output and --error.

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
        guard !tag || task.array != nil || task.ranks != nil else {
            throw ClientFailure("--tag needs an array or ranks, and \(id) has neither")
        }
        // A batch job's log has only what its supervisor could not write to the output file.
        var job = JobOutput(of: task, selection, connection)
        job?.isTagged = tag
        try await job?.print(follows: follow)
        if task.array != nil {
            if follow, job == nil { await noteRunningMembers(of: task, connection) }
            try await printArray(task.id, selection, connection)
            if !follow, job == nil { await noteRunningMembers(of: task, connection) }
            return await noteEarlierMembers(of: task, connection)
        }
        let lines = LogLines(hasTimes: timestamps, isTagged: tag, urgentRank: rank.number)
        let ending = try await Attachment(to: task.id, selection, lines, connection).print(
            follows: follow)
        if let gap = ending.gap { throw ClientFailure(gap) }
        if ending.hasGap {
            throw ClientFailure(
                "some of the \(task.ranks == nil ? "task's" : "ranks'") output is missing")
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
        let word = id == array.name ? id : ShortID.of(array.id)
        Output.notice(
            "the output of a running member comes here when it has ended; to see it now, run: client logs -f "
                + "\(word)_\(running?.first.map { "\($0.index)" } ?? "INDEX"); for each one's last line: client "
                + "compare \(word)")
    }

    /// Says where the output of the members is that a sweep's retry did not run again.
    private func noteEarlierMembers(of retry: TaskView, _ connection: Connection) async {
        guard id == retry.name else { return }
        for earlier in retry.earlierRuns {
            guard let array = try? await connection.task(earlier),
                let count = array.array?.counts[.complete], count > 0
            else { continue }
            let members = count == 1 ? "member that was" : "\(count) members that were"
            Output.notice(
                "for the \(members) complete before a retry, run: \(common.command("logs", earlier))"
            )
        }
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

import APIClient
import ArgumentParser
import Console
import ControlAPI
import FileTrees
import Glibc
import JobRuntime
import Model
import Setup
import Slurm
import Workspace

/// Runs the `client` program with this process's arguments.
package func runClient() async { await ClientCommand.main() }

/// The client's command line.
struct ClientCommand: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "client",
        abstract: "Run and manage tasks on a Magpie cluster.",
        discussion: """
            The client can talk to any node of the cluster. It uses --node, then the MAGPIE_NODE \
            environment variable, then the socket of the daemon on this machine, then the cluster \
            that 'client cluster up' made. You can shorten \
            a task ID to a unique prefix or suffix, or give a Slurm job's number. ID_17 names member \
            17 of an array, and @last the task that you submitted last from this project or machine.

            'run', 'wait' and 'exec' exit with the program's exit code, or with:
              124    the task timed out, and its program exited with 0
              125    Magpie reported an error
              126    the program is not executable
              127    the program was not found
              128+N  signal N ended the program (137 also means out of memory)

            Other commands exit with 0 on success, 1 on error and 64 on invalid usage.
            """,
        version: SoftwareVersion.text,
        groupedSubcommands: [
            CommandGroup(
                name: "Daily",
                subcommands: [
                    InitCommand.self, RunCommand.self, ListCommand.self, StatusCommand.self,
                    LogsCommand.self, CopyCommand.self, UndoCommand.self, CompareCommand.self,
                    WaitCommand.self, UpdateCommand.self, CancelCommand.self,
                ]),
            CommandGroup(
                name: "Task",
                subcommands: [
                    WhyCommand.self, RetryCommand.self, ExecCommand.self, ForwardCommand.self,
                    KillCommand.self, DiscardCommand.self, ScheduleCommand.self, SlurmCommand.self,
                ]),
            CommandGroup(
                name: "Monitoring",
                subcommands: [
                    TopCommand.self, DashboardCommand.self, StatsCommand.self, UsageCommand.self,
                    EventsCommand.self, NotifyCommand.self,
                ]),
            CommandGroup(
                name: "Cluster",
                subcommands: [
                    NodesCommand.self, HealthCommand.self, ClusterCommand.self, LimitsCommand.self,
                    DataCommand.self, ImageCommand.self,
                ]),
            CommandGroup(
                name: "Setup",
                subcommands: [LoginCommand.self, LogoutCommand.self, CompletionCommand.self]),
        ])

    static func main() async {
        // A closed pipe (`client list | head`) must not kill the client.
        signal(SIGPIPE, SIG_IGN)
        // A parent may have left SIGCHLD ignored, and the kernel would then drop children's exit codes.
        signal(SIGCHLD, SIG_DFL)
        if let code = Askpass.run(CommandLine.arguments) { Glibc.exit(code) }
        if let code = JobProgram.run(CommandLine.arguments) { Glibc.exit(code) }
        if CommandLine.arguments.dropFirst() == [SSHBridge.argument] {
            Glibc.exit((try? await SSHBridge.run()) == nil ? 1 : 0)
        }
        if CommandLine.arguments.dropFirst() == [EditReceiver.argument],
            CommandLine.arguments[0] == TaskClient.program
        {
            Glibc.exit(EditReceiver(into: TaskFiles.directory).run())
        }
        if CommandLine.arguments.dropLast() == [TaskClient.program, CommandInterrupt.argument] {
            Glibc.exit(CommandInterrupt.signal(marked: CommandLine.arguments[2]))
        }
        if CommandLine.arguments.dropFirst() == [JobFetch.argument] {
            await JobFetch.run()
            Glibc.exit(0)
        }
        RecordedDownloads.expireIfDue()
        if let (tool, words) = SlurmTool.called(by: CommandLine.arguments) {
            Glibc.exit(await tool.run(words, check: checkArguments))
        }
        let words = withNodeBehindCommand(Array(CommandLine.arguments.dropFirst()))
        // Commands that pass on a program's exit code use 125 for their own errors, like docker.
        let ownErrorCode: Int32? = ["run", "wait", "exec"].contains(words.first) ? 125 : nil
        var code: Int32 = 0
        var advice = ""
        do {
            try checkArguments()
            try SlurmCommand.restartIfNodeIsGiven(Array(CommandLine.arguments.dropFirst()))
            var command = try parseAsRoot(words)
            if let add = command as? ScheduleAddCommand {
                command = try add.takingName(from: words)
            }
            if var asynchronous = command as? any AsyncParsableCommand {
                try await reporting(code: ownErrorCode ?? 1) { try await asynchronous.run() }
            } else {
                try command.run()
            }
            if command is RunCommand { advice = "; the task was submitted; see: client list" }
        } catch let failure as ClientFailure {
            Output.notice(failure.message)
            Glibc.exit(failure.code)
        } catch let ending as ClientExit { code = ending.code } catch {
            code = exitCode(for: error).rawValue
            if code != 0, let meant = UnknownCommand.advice(for: words, of: Self.self) {
                Output.notice(meant)
                Glibc.exit(code)
            }
            let text = TerminalText.escapedLines(fullMessage(for: error)) + "\n"
            try? Output.deliver(text.utf8, to: code == 0 ? 1 : 2)
            if code != 0 { Glibc.exit(ownErrorCode ?? code) }
        }
        if let failure = Output.failure, !failure.isClosedPipe {
            Output.notice("\(failure.message)\(advice)")
            code = ownErrorCode ?? 1
        }
        Glibc.exit(code)
    }

    /// Checks the raw bytes of the arguments, since Swift has replaced invalid UTF-8 in its copy.
    private static func checkArguments() throws {
        let arguments = UnsafeBufferPointer(
            start: CommandLine.unsafeArgv, count: Int(CommandLine.argc))
        do {
            try UTF8Input.check(arguments.compactMap { $0.map { UTF8Input.bytes(of: $0) } })
        } catch {
            throw ValidationError(error.description)
        }
    }
}

extension ClientCommand {
    /// Lets `client -N NODE run …` mean `client run -N NODE …`.
    static func withNodeBehindCommand(_ words: [String]) -> [String] {
        guard let first = words.first else { return words }
        let count = first.hasPrefix("--node=") ? 1 : ["-N", "--node"].contains(first) ? 2 : 0
        guard count > 0, words.count > count else { return words }
        let rest = words.dropFirst(count)
        // In a nested command such as `image ls`, put `--node` after the subcommand.
        let command = configuration.subcommands.map { $0.configuration }.first {
            $0.commandName == rest.first
        }
        let isNested =
            command?.subcommands.isEmpty == false && rest.dropFirst().first?.hasPrefix("-") == false
        let names = isNested ? 2 : 1
        return Array(rest.prefix(names)) + words.prefix(count) + rest.dropFirst(names)
    }
}

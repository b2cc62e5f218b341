import ArgumentParser
import ControlAPI
import Glibc
import Model
import NodeIO

/// Runs the `daemon` program with this process's arguments until the command finishes.
package func runDaemon() async {
    await DaemonCommand.main()
}

/// The daemon's command line.
struct DaemonCommand: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "daemon",
        abstract: "Run and manage one node of a Magpie cluster.",
        discussion: """
            Use 'start' on the first machine and 'join' on the others. The other commands act on \
            the node on this machine. Use the 'client' program to run tasks.

            Each option of 'start' and 'join' can also be set in a --config file, as in \
            'data-dir = /srv/magpie', or in an environment variable, as in MAGPIE_DATA_DIR. In a \
            variable, separate repeated values with commas. The command line overrides the \
            environment, which overrides the file.

            Exit codes: 0 after SIGTERM, SIGINT or 'leave'; 1 for an error; 64 for an invalid \
            command line. Tasks keep running after SIGTERM and SIGINT.
            """,
        version: SoftwareVersion.text,
        subcommands: [
            StartCommand.self, JoinCommand.self, TokenCommand.self, APITokenCommand.self,
            LeaveCommand.self, RotateKeyCommand.self, RecoverLockCommand.self, PurgeCommand.self,
            DoctorCommand.self, HostCommand.self,
        ])

    static func main() async {
        signal(SIGPIPE, SIG_IGN)
        // If a parent left SIGCHLD ignored, the kernel would discard children's exit codes.
        signal(SIGCHLD, SIG_DFL)
        do {
            var command = try parseAsRoot()
            if var asynchronous = command as? any AsyncParsableCommand {
                try await asynchronous.run()
            } else {
                try command.run()
            }
            try StandardOutput.flush()
        } catch let failure as StartFailure {
            StandardError.line("daemon: \(TerminalText.escaped(failure.message))")
            Glibc.exit(1)
        } catch {
            let code = exitCode(for: error)
            guard !code.isSuccess, !(error is ExitCode) else { exit(withError: error) }
            let output = LogOutput(guessingFromArguments: Array(CommandLine.arguments.dropFirst()))
            if let output, output.format == .json {
                output.reportFailure(message(for: error))
            } else {
                StandardError.line(fullMessage(for: error))
            }
            Glibc.exit(code.rawValue)
        }
    }
}

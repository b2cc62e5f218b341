import ArgumentParser
import ControlAPI
import Dispatch
import Glibc
import Model
import NodeIO

/// Runs the program `daemon` with this process's arguments; returns when it has done what they ask for.
package func runDaemon() async {
    ProgramText.mapZeroed()
    await DaemonCommand.main()
}

/// The daemon's command line.
struct DaemonCommand: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "daemon",
        abstract: "One node of a Magpie cluster.",
        discussion: """
            Every option may also stand in the file that --config names, as 'data-dir = /srv/magpie', \
            or in an environment variable, as MAGPIE_DATA_DIR; several labels there are parted by \
            commas. The command line outranks the environment, and that the file.

            Exit codes: 0 after SIGTERM, SIGINT or 'leave' (tasks run on after the first two), 1 for \
            an error, 64 for a command line that makes no sense.
            """,
        version: SoftwareVersion.text,
        subcommands: [
            StartCommand.self, JoinCommand.self, TokenCommand.self, APITokenCommand.self,
            LeaveCommand.self, RotateKeyCommand.self, RecoverLockCommand.self, PurgeCommand.self,
            DoctorCommand.self,
        ])

    static func main() async {
        signal(SIGPIPE, SIG_IGN)
        do {
            let words = Array(CommandLine.arguments.dropFirst())
            if let line = StartLine(plain: words) { return try await line.run() }
            var command = try parseAsRoot(words)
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
            StandardError.line(fullMessage(for: error))
            Glibc.exit(code.rawValue)
        }
    }
}

/// `daemon start`: founds a cluster in an empty data directory, else goes on as the member that it is.
struct StartCommand: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "start", abstract: "Found a cluster, or go on as a member.",
        discussion: """
            With an empty data directory this founds a cluster of one and prints how other machines \
            join it; else the node goes on as the member that its directory describes. When ready \
            it prints one line: ready name=… id=… gossip=… api=… \
            fingerprint=… (the last with --api, for 'client login')
            """)

    @OptionGroup var options: DaemonOptions

    var line: StartLine { StartLine(given: options.given) }

    func run() async throws { try await line.run() }
}

/// `daemon join`: enters a cluster with a token.
struct JoinCommand: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "join", abstract: "Join the cluster of a token, by way of its members.",
        discussion: """
            Seeds are asked one after the other until one answers; any member will do. A node whose \
            directory belongs to the cluster already needs no token; it contacts the seeds while \
            members are missing, so a cluster whose addresses have all changed heals.

            The token, from 'daemon token' on a member, is asked for at the terminal unless it is \
            given by --token-file, MAGPIE_TOKEN or --token.
            """)

    @OptionGroup var options: DaemonOptions
    @Option(help: "A file or pipe that holds the token, and that nobody else can read.")
    var tokenFile: String?
    @Option(help: "The token itself; other users of this machine can see it for a moment.")
    var token: String?
    @Argument(help: "Members to ask: HOST[:PORT], 7946 being the usual port.") var seeds: [String]

    var line: StartLine {
        var given = options.given
        given["token"] = token.map { [$0] }
        given["token-file"] = tokenFile.map { [$0] }
        return StartLine(given: given, seeds: seeds)
    }

    func run() async throws { try await line.run() }
}

/// `daemon leave`: hands tasks back, leaves the cluster and ends the daemon.
struct LeaveCommand: ParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "leave", abstract: "Hand back all tasks, leave the cluster, end the daemon.",
        discussion: """
            Other nodes must have all tasks that have not ended: while they are out of reach this is \
            refused, and the node goes on. To give up a node with what it alone has, stop its daemon, \
            and say 'client nodes forget' on another one.
            """)

    @Option(help: "The data directory of the running daemon.") var dataDir: String?

    func run() throws {
        let local = LocalAPI(dataDirectory: DaemonOptions.dataDirectory(dataDir))
        try Patience.saying(
            "daemon: still leaving; its tasks have to end, and other nodes to take over"
        ) { try local.leave() }
    }
}

/// `daemon rotate-key`: renews the node's key without a restart.
struct RotateKeyCommand: ParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "rotate-key",
        abstract: "Give the node a new key; the one before is worth nothing any more.",
        discussion: """
            The node stays who it is: its tasks, its tokens and its vote. The lock's voters must agree; where \
            most of them are out of reach this waits for them. Whoever has stolen the key before may have \
            done the same first: then this daemon ends, and says so; evict the node ('client nodes evict').
            """)

    @Option(help: "The data directory of the running daemon.") var dataDir: String?

    func run() throws {
        let local = LocalAPI(dataDirectory: DaemonOptions.dataDirectory(dataDir))
        try Patience.saying("daemon: still waiting for a majority of the lock's voters") {
            try local.rotateKey()
        }
    }
}

/// `daemon recover-lock`: begins the lock anew when a majority of its voters is lost for good.
struct RecoverLockCommand: ParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "recover-lock",
        abstract: "Begin the lock anew: a majority of its voters is lost for good.",
        discussion: """
            Run this on one member, and only when the lost machines will not come back as they were. \
            It is refused while a majority is in reach; if another member is the one to do it, it \
            is named. Nothing is claimed before the longest lease is over; tasks that wait for their \
            node, or may not run again, stay queued until it is back or forgotten ('client nodes \
            forget'). Lost voters that come back join the new lock.
            """)

    @Option(help: "The data directory of the running daemon.") var dataDir: String?

    func run() throws {
        try LocalAPI(dataDirectory: DaemonOptions.dataDirectory(dataDir)).recoverLock()
    }
}

/// `daemon purge`: ends what a stopped daemon left running.
struct PurgeCommand: ParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "purge",
        abstract: "End and remove every container of a daemon that does not run any more.")

    @Option(help: "The data directory of the stopped daemon.") var dataDir: String?

    func run() throws {
        try Daemon.purge(DaemonOptions.dataDirectory(dataDir))
    }
}

/// What is said to people whom a command keeps waiting.
enum Patience {
    /// How long nobody wonders, in seconds.
    private static let seconds = 3.0

    /// Does something, and writes a line to standard error if that takes long.
    static func saying<Result>(_ line: String, _ body: () throws -> Result) rethrows -> Result {
        let notice = DispatchWorkItem { StandardError.line(line) }
        DispatchQueue.global().asyncAfter(deadline: .now() + seconds, execute: notice)
        defer { notice.cancel() }
        return try body()
    }
}

/// Writes lines to standard output at once: scripts wait for them.
enum StandardOutput {
    static func line(_ text: String) { Stream.write(text + "\n", to: 1) }

    /// Writes what `print` has buffered.
    ///
    /// - Throws: `StartFailure` for a write error other than a closed pipe.
    static func flush() throws {
        guard fflush(nil) != 0, errno != EPIPE else { return }
        throw StartFailure("can't write to standard output: \(String(cString: strerror(errno)))")
    }
}

/// Writes lines to standard error.
enum StandardError {
    static func line(_ text: String) { Stream.write(text + "\n", to: 2) }
}

private enum Stream {
    static func write(_ text: String, to descriptor: Int32) {
        let bytes = Array(TerminalText.escapedLines(text).utf8)
        _ = Glibc.write(descriptor, bytes, bytes.count)
    }
}

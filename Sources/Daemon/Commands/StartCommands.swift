import ArgumentParser
import NodeIO

/// `daemon start`: bootstraps a cluster in an empty data directory, or restarts an existing node.
struct StartCommand: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "start", abstract: "Start a new cluster, or restart an existing node.",
        discussion: """
            With an empty data directory, this bootstraps a one-node cluster and prints how to add \
            machines. Otherwise the node resumes its place in its cluster. The daemon runs in the \
            foreground and logs to standard error.

            When the node is ready, it prints one line to standard output:
              ready name=NAME id=ID gossip=ADDRESS api=ADDRESS
            If --api uses TLS, the line ends with fingerprint=FINGERPRINT, for 'client login'.

            Example:
              daemon start --data-dir /srv/magpie --label zone=a
            """)

    @OptionGroup var options: DaemonOptions

    var arguments: StartArguments { StartArguments(given: options.given) }

    func run() async throws { try await arguments.run() }
}

/// `daemon join`: joins a cluster with a token.
struct JoinCommand: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "join", abstract: "Start a node and join an existing cluster.",
        discussion: """
            A seed is the address of any member. Seeds are tried in order until one answers. Once \
            joined, the daemon runs as it does with 'start'.

            A new node needs a join token from 'daemon token' on a member. Pass it with \
            --token-file, MAGPIE_TOKEN or --token, or enter it at the prompt.

            A node that is already a member needs no token. It contacts the seeds while members \
            are missing, so a cluster can recover after all of its addresses have changed.

            Example:
              daemon join --token-file ./token 10.0.0.1 10.0.0.2:7946
            """)

    @OptionGroup var options: JoinOptions

    @Argument(
        help: ArgumentHelp(
            "Member to contact, as HOST[:PORT] (default port: 7946).", valueName: "seed"))
    var seeds: [String]

    var arguments: StartArguments { StartArguments(given: options.given, seeds: seeds) }

    func run() async throws { try await arguments.run() }
}

/// The parsed command line of `daemon start` or `daemon join`.
struct StartArguments: Equatable {
    var given: OptionTexts
    /// The addresses of the nodes to contact for `daemon join`; `nil` for `daemon start`.
    var seeds: [String]?

    /// Merges in the environment and the configuration files, and runs the node until it stops.
    func run() async throws {
        var output: LogOutput?
        do {
            let settings = try DaemonSettings(given: given)
            output = settings.logOutput
            let join = seeds.map { Daemon.Join(seeds: $0, token: settings.token) }
            try await Daemon.run(settings, joining: join)
        } catch {
            (output ?? LogOutput(guessingFrom: given))
                .reportFailure((error as? StartFailure)?.message ?? "\(error)")
            throw ExitCode.failure
        }
    }
}

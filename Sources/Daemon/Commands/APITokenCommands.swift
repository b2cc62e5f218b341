import ArgumentParser
import ControlAPI
import Model
import NodeIO

extension APIRole: ExpressibleByArgument {}

/// `daemon api-token`: creates, lists and revokes tokens for the HTTP API.
struct APITokenCommand: ParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "api-token",
        abstract: "Create, list and revoke tokens for this node's HTTP API.",
        discussion: """
            An API token lets a client use the address given by --api. It is valid only on the \
            node that created it. The local socket needs no token: anyone who can open it has full \
            access.

            Each token has one role:
              read    View tasks with their specs and output, nodes and events.
              user    Run tasks, view the queue, and act on its own tasks only. For people.
              submit  View everything; run, signal and cancel any task, and exec in it.
              admin   Do everything.

            Without a subcommand, 'daemon api-token' runs 'daemon api-token make'.
            """,
        subcommands: [MakeToken.self, ListTokens.self, RevokeToken.self],
        defaultSubcommand: MakeToken.self)

    /// `daemon api-token [make]`.
    struct MakeToken: AsyncParsableCommand {
        static let configuration = CommandConfiguration(
            commandName: "make", abstract: "Create an API token and print it.",
            discussion: """
                The token goes to standard output. It is shown once; the node stores only its hash. \
                Its name and the matching 'client login' command go to standard error.

                Examples:
                  daemon api-token make --role user --name alice
                  daemon api-token make --role read --name prometheus --ttl 365d
                """)

        @OptionGroup var directory: DataDirectoryOption
        @Option(help: "Role that the token grants.") var role: APIRole
        @Option(help: ArgumentHelp("Token lifetime, such as 24h or 90d.", valueName: "duration"))
        var ttl = "30d"
        @Option(
            help: """
                Submitter that the token acts as. A token named alice owns the same tasks as the \
                Unix user alice. (default: the token's ID)
                """)
        var name: String?

        func run() async throws {
            let made = try await directory.api.apiToken(role, name: name, lifetime: ttl)
            StandardError.line(
                "token \(made.name), role \(role.rawValue), valid for \(ttl); revoke it with: "
                    + "daemon api-token revoke \(made.id)")
            if let address = made.address, let fingerprint = made.fingerprint {
                StandardError.line(
                    "log in with: client login \(address) --fingerprint \(fingerprint)")
            } else {
                StandardError.line(
                    "this daemon does not serve its API over TLS; restart it with --api HOST:PORT "
                        + OptionChange("api", to: "0.0.0.0:8443").hint)
            }
            print(made.token)
        }
    }

    /// `daemon api-token list`.
    struct ListTokens: AsyncParsableCommand {
        static let configuration = CommandConfiguration(
            commandName: "list",
            abstract: "List this node's unexpired API tokens.",
            discussion: "Shows each token's name, expiry, role, state and ID, but not its secret.")

        @OptionGroup var directory: DataDirectoryOption

        func run() async throws {
            let tokens = try await directory.api.apiTokens()
            let rows =
                [["NAME", "EXPIRES", "ROLE", "STATE", "ID"]]
                + tokens.map {
                    [
                        $0.name, ClockZone.local.text($0.expires), $0.role.rawValue,
                        $0.revoked ? "revoked" : "good", $0.id,
                    ]
                }
            let nameWidth = tokens.map { $0.name.count + 2 }.reduce(14, max)
            for row in rows { print(TokenCommand.row(row, widths: [nameWidth, 26, 12, 9, 0])) }
        }
    }

    /// `daemon api-token revoke`.
    struct RevokeToken: AsyncParsableCommand {
        static let configuration = CommandConfiguration(
            commandName: "revoke", abstract: "Revoke an API token that this node created.",
            discussion: "New requests with the token are rejected. Requests in progress continue.")

        @OptionGroup var directory: DataDirectoryOption
        @Argument(
            help: "A name, to revoke all its tokens; or a token's ID or a unique prefix of it.")
        var name: String

        func run() async throws {
            guard APITokenStore.isName(name) else {
                throw StartFailure(
                    "api-token revoke: \(name.debugDescription) is not a token name; see "
                        + "'daemon api-token list'")
            }
            try await directory.api.revokeAPIToken(name)
            StandardError.line(
                "Its tasks go on, and Slurm jobs and tasks with --with-client can submit more. To "
                    + "stop them, run with the token's name:\n"
                    + "    client limits set NAME --tasks 0\n    client cancel --submitter NAME")
        }
    }
}

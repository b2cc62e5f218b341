import ArgumentParser
import ControlAPI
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
              submit  Also run, signal and cancel tasks, exec in them and attach to them.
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

                Example:
                  daemon api-token make --role submit --ttl 90d
                """)

        @OptionGroup var directory: DataDirectoryOption
        @Option(help: "Role that the token grants.") var role: APIRole
        @Option(help: ArgumentHelp("Token lifetime, such as 24h or 90d.", valueName: "duration"))
        var ttl = "30d"

        func run() async throws {
            let made = try await directory.api.apiToken(role, lifetime: ttl)
            StandardError.line(
                "token \(made.name), role \(role.rawValue), valid for \(ttl); revoke it with: "
                    + "daemon api-token revoke \(made.name)")
            if let address = made.address, let fingerprint = made.fingerprint {
                StandardError.line(
                    "log in with: client login \(address) --fingerprint \(fingerprint)")
            } else {
                StandardError.line(
                    "this daemon does not serve its API over TLS; restart it with --api HOST:PORT")
            }
            print(made.token)
        }
    }

    /// `daemon api-token list`.
    struct ListTokens: AsyncParsableCommand {
        static let configuration = CommandConfiguration(
            commandName: "list",
            abstract: "List this node's unexpired API tokens.",
            discussion: "Shows each token's name, expiry time, role and state, but not its secret.")

        @OptionGroup var directory: DataDirectoryOption

        func run() async throws {
            print(TokenCommand.row("NAME", "EXPIRES", "ROLE", "STATE"))
            for token in try await directory.api.apiTokens() {
                print(
                    TokenCommand.row(
                        token.name, ClockZone.local.text(token.expires), token.role.rawValue,
                        token.revoked ? "revoked" : "good"))
            }
        }
    }

    /// `daemon api-token revoke`.
    struct RevokeToken: AsyncParsableCommand {
        static let configuration = CommandConfiguration(
            commandName: "revoke", abstract: "Revoke an API token that this node created.",
            discussion: "New requests with the token are rejected. Requests in progress continue.")

        @OptionGroup var directory: DataDirectoryOption
        @Argument(help: "Token name from 'daemon api-token list', or a unique prefix.")
        var name: String

        func run() async throws {
            guard !name.isEmpty, name.allSatisfy(\.isHexDigit) else {
                throw StartFailure(
                    "api-token revoke: \(name.debugDescription) is not a token name; see "
                        + "'daemon api-token list'")
            }
            try await directory.api.revokeAPIToken(
                name.lowercased())
        }
    }
}

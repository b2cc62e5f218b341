import ArgumentParser
import ControlAPI
import Gossip
import NodeIO

/// `daemon token`: creates, lists and revokes join tokens.
struct TokenCommand: ParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "token", abstract: "Create, list and revoke join tokens.",
        discussion: """
            A join token lets a machine join the cluster as a full member. Keep it secret: anyone \
            who has it can join until it expires, is used up or is revoked.

            Only the node that created a token can accept it. That node must be reachable from the \
            joining machine, whichever seed is used.

            Without a subcommand, 'daemon token' runs 'daemon token make'.
            """,
        subcommands: [MakeToken.self, ListTokens.self, RevokeToken.self],
        defaultSubcommand: MakeToken.self)

    /// `daemon token [make]`.
    struct MakeToken: AsyncParsableCommand {
        static let configuration = CommandConfiguration(
            commandName: "make", abstract: "Create a join token and print it.",
            discussion: """
                The token goes to standard output. It is shown once and is not stored. Its name, \
                which you need to revoke it, goes to standard error.

                Example:
                  daemon token make --ttl 30m --uses 1
                """)

        @OptionGroup var directory: DataDirectoryOption
        @Option(help: ArgumentHelp("Token lifetime, such as 30m or 24h.", valueName: "duration"))
        var ttl = "1h"
        @Option(
            help: ArgumentHelp(
                "Number of machines that can join with it (default: unlimited).", valueName: "count"
            ))
        var uses: Int64?

        func validate() throws {
            guard uses.map({ (1...Int64(UInt32.max)).contains($0) }) ?? true else {
                throw ValidationError("--uses: must be a number from 1 to \(UInt32.max)")
            }
        }

        func run() async throws {
            let made = try await directory.api.token(lifetime: ttl, uses: uses)
            let limit = uses.map { $0 == 1 ? ", for one machine" : ", for \($0) machines" } ?? ""
            StandardError.line(
                "token \(made.name), valid for \(ttl)\(limit); revoke it with: daemon token "
                    + "revoke \(made.name)")
            print(made.token)
        }
    }

    /// `daemon token list`.
    struct ListTokens: AsyncParsableCommand {
        static let configuration = CommandConfiguration(
            commandName: "list",
            abstract: "List this node's unexpired join tokens.",
            discussion: "Shows each token's name, expiry time, uses and state, but not its secret.")

        @OptionGroup var directory: DataDirectoryOption

        func run() async throws {
            print(TokenCommand.row("NAME", "EXPIRES", "USES", "STATE"))
            for token in try await directory.api.tokens() {
                let limit = token.usesMax.map { " of \($0)" } ?? ""
                print(
                    TokenCommand.row(
                        token.name, ClockZone.local.text(token.expires), "\(token.uses)\(limit)",
                        TokenCommand.state(of: token)))
            }
        }
    }

    /// `daemon token revoke`.
    struct RevokeToken: AsyncParsableCommand {
        static let configuration = CommandConfiguration(
            commandName: "revoke", abstract: "Revoke a join token that this node created.",
            discussion: """
                No machine can join with the token afterwards, through any seed. Nodes that have \
                already joined stay members.
                """)

        @OptionGroup var directory: DataDirectoryOption
        @Argument(
            help: "Token name from 'daemon token list', a unique prefix, or the token itself.")
        var token: String

        func run() async throws {
            let name: String
            if let whole = JoinToken(token) {
                name = whole.name
            } else {
                guard !token.isEmpty, token.allSatisfy(\.isHexDigit) else {
                    throw StartFailure(
                        "token revoke: \(token) is not a token or a token name; see "
                            + "'daemon token list'")
                }
                name = token.lowercased()
            }
            try await directory.api.revokeToken(name)
        }
    }

    static func state(of token: TokenStatusView) -> String {
        if token.revoked { return "revoked" }
        return token.usesMax.map { token.uses >= $0 } ?? false ? "used up" : "good"
    }

    static func row(_ columns: String...) -> String { row(columns, widths: [14, 26, 12, 0]) }

    static func row(_ columns: [String], widths: [Int]) -> String {
        zip(columns, widths).map { text, width in
            text + String(repeating: " ", count: max(0, width - text.count))
        }.joined()
    }
}

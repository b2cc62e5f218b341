import Glibc
import NodeIO
import Secrets

/// Where `daemon join` finds its token (`Docs/Internals/Decisions/0033`).
enum JoinTokenSource: Equatable, Sendable {
    /// The option `token`, from any source.
    case text(String)
    /// The option `token-file`.
    case file(String)
    /// No token option was given: prompt at the terminal, if any.
    case terminal

    /// The names of the two token options; a source that sets either, such as the command line,
    /// overrides both options in all lower-priority sources.
    static let options = ["token", "token-file"]

    init(text: String?, file: String?) throws {
        switch (text, file) {
        case (nil, nil): self = .terminal
        case (let text?, nil): self = .text(text)
        case (nil, let file?): self = .file(file)
        case (_?, _?): throw StartFailure("join: use --token or --token-file, not both")
        }
    }

    /// Reads the token, prompting if needed.
    func read() throws -> String {
        do {
            switch self {
            case .text(let text): return text
            case .file(let path): return try SecretInput.file(path)
            case .terminal:
                // Prompt only in the foreground: reading would stop a background process.
                if tcgetpgrp(0) == getpgrp() {
                    return try SecretInput.input(prompt: "join token: ")
                }
            }
        } catch {
            throw StartFailure("join: \(error.message)")
        }
        throw StartFailure(
            "join: the token is missing; create one with 'daemon token' on a member, and pass it "
                + "with --token-file or MAGPIE_TOKEN")
    }

    /// Reads the token without prompting, for a node that has joined; `nil` if unavailable.
    func readIfAtHand() -> String? { self == .terminal ? nil : try? read() }

    /// Overwrites what follows `--token` in this process's command line, which all users can read.
    static func hideArgument() {
        let words = CommandLine.arguments
        let joined = "--token="
        for index in words.indices.dropFirst() {
            guard let word = CommandLine.unsafeArgv[index] else { continue }
            let isJoined = words[index].hasPrefix(joined)
            guard isJoined || words[index - 1] == "--token" else { continue }
            let secret = word + (isJoined ? joined.utf8.count : 0)
            memset(secret, 0, strlen(secret))
        }
    }
}

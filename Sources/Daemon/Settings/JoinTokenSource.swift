import Glibc
import NodeIO
import Secrets

/// Where `daemon join` finds its token (`Docs/Internals/Decisions/0033`).
enum JoinTokenSource: Equatable, Sendable {
    /// The option `token`, wherever it stood.
    case text(String)
    /// The option `token-file`.
    case file(String)
    /// Neither was given: a person is asked, if one is there.
    case terminal

    /// The options that name a token; one that is given outranks both of a lower rank.
    static let options = ["token", "token-file"]

    init(text: String?, file: String?) throws {
        switch (text, file) {
        case (nil, nil): self = .terminal
        case (let text?, nil): self = .text(text)
        case (nil, let file?): self = .file(file)
        case (_?, _?): throw StartFailure("join: use --token or --token-file, not both")
        }
    }

    /// The token of a node that needs one.
    func read() throws -> String {
        do {
            switch self {
            case .text(let text): return text
            case .file(let path): return try SecretInput.file(path)
            case .terminal:
                // A daemon in a shell's background would be stopped for asking.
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

    /// The token of a node that is a member already: nobody is asked, and its file may be gone.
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

import Foundation
import TestSupport

/// A user's shell in a folder of its own, with the client in its path.
struct UserShell: Sendable {
    let folder: URL
    /// The node that the client talks to.
    var node: TestNode
    /// Extra environment variables for the scripts.
    var variables: [String: String] = [:]

    /// Shell helpers; the first command that fails ends a script.
    ///
    /// `exits CODE COMMAND…` checks an exit code and keeps stderr, which `said TEXT` searches.
    /// `holds FILE TEXT` checks a file. `await COMMAND…` retries a command until it succeeds.
    private static let prelude = #"""
        set -eu
        export LC_ALL=C XDG_CACHE_HOME="$OWN/cache" XDG_CONFIG_HOME="$OWN/config" XDG_STATE_HOME="$OWN/state"
        mkdir -p "$OWN/work" && cd "$OWN/work"
        exits() {
            { wanted=$1; shift; code=0; set +x; } 2>/dev/null
            "$@" 2>"$OWN/errors" || code=$?
            cat "$OWN/errors" >&2; set -x
            [ "$code" = "$wanted" ]
        }
        said() { grep -qiE -e "$1" "$OWN/errors"; }
        holds() { [ "$(cat "$1")" = "$2" ]; }
        \#(shellAwait)
        logged() { client logs "$1" 2>/dev/null | grep -qx "$2"; }
        set -x

        """#

    /// The same shell, with the client talking to another node.
    func through(_ node: TestNode) -> UserShell {
        UserShell(folder: folder, node: node, variables: variables)
    }

    /// Runs a script, and returns its output without the final newline.
    ///
    /// - Throws: `NeverHappened` with the end of the script's trace, if it fails.
    @discardableResult
    func run(_ script: String) async throws -> String {
        try FileManager.default.createDirectory(at: folder, withIntermediateDirectories: true)
        if let user = node.user {
            try FileManager.default.setAttributes(
                [.ownerAccountID: user.id], ofItemAtPath: folder.path)
        }
        let own = ["OWN": folder.path, "PATH": "\(Program.folder.path):/usr/bin:/bin"]
        let words = (node.user?.entrance ?? []) + ["/bin/sh", "-c", UserShell.prelude + script]
        let result = try await Program.run(
            words[0], Array(words.dropFirst()),
            environment: node.environment.merging(own) { $1 }.merging(variables) { $1 })
        guard result.code == 0 else {
            throw NeverHappened(
                description:
                    "exit \(result.code): \(result.output.suffix(1_000))\n"
                    + result.errors.suffix(2_000))
        }
        return result.output.trimmingCharacters(in: .newlines)
    }
}

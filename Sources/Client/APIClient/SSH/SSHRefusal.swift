import Console
import Foundation

/// A login has failed for want of a password, a key, or trust in a host's key.
package struct SSHRefusal: WordedError {
    /// The last lines of ssh's error output.
    package let message: String
    /// Whether a jump host refused the login.
    package let isByGateway: Bool

    /// The messages by which ssh reports a refused login.
    ///
    /// "please try again" is not listed, since the login may still succeed.
    private static let signs = [
        Askpass.mark, "Permission denied (", "Host key verification failed",
        "Too many authentication failures",
    ]
    /// Fragments of the errors that ssh prints when a proxy closes the connection before the host
    /// has answered.
    private static let hangUps = ["_exchange_identification", "closed by UNKNOWN port 65535"]
    private static let linesShownMax = 2

    /// Parses ssh's error output; `nil` if the failure is not a refused login.
    package init?(said: String) {
        guard Self.signs.contains(where: said.contains) else { return nil }
        isByGateway = Self.hangUps.contains(where: said.contains)
        let lines = said.split(whereSeparator: \.isNewline).filter { line in
            !Self.hangUps.contains { line.contains($0) }
        }
        message =
            (isByGateway ? "at its jump host, " : "")
            + lines.suffix(Self.linesShownMax).joined(separator: " ")
            .trimmingCharacters(in: .whitespaces)
    }
}

import Console
import Foundation

/// A login has failed for want of a password, a key, or trust in a host's key.
package struct SSHRefusal: WordedError {
    /// The last lines of ssh's error output.
    package let message: String
    /// Whether a jump host refused the login.
    package let isByGateway: Bool

    /// ssh's messages for a refused login; "please try again" is not final, so is omitted.
    private static let signs = [
        Askpass.mark, "Permission denied (", "Host key verification failed",
        "Too many authentication failures",
    ]
    /// What ssh says when a proxy ends before the host has answered.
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

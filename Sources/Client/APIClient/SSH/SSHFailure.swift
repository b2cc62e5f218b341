import Foundation
import Glibc

/// ssh exited before the bridge answered.
///
/// ssh has one exit code for all of its own failures, so only its messages tell them apart.
struct SSHFailure: Error {
    let host: SSHHost
    /// ssh's exit code, as a shell reports it.
    let code: Int32
    /// The tail of the output from ssh and the remote host.
    let said: String
    /// Whether the login was slow enough that the user may have typed a password.
    var mayHaveAsked = false

    static let notStartedCode: Int32 = 98
    private static let ownCode: Int32 = 255
    private static let linesShownMax = 3
    /// The maximum number of retries after a busy sshd drops a login.
    private static let busyRetriesMax = 5
    /// How often to retry when an ssh proxy closes the connection without a message.
    ///
    /// The limit is low, since the cause may be a refused login.
    private static let doubtfulRetriesMax = 2

    var refusal: SSHRefusal? { code == Self.ownCode ? SSHRefusal(said: said) : nil }

    /// The retry limit for logins that a busy sshd drops (`MaxStartups`).
    var retriesMax: Int {
        let hangUpCount = said.ranges(of: "_exchange_identification").count
        guard code == Self.ownCode, hangUpCount > 0, refusal == nil, !mayHaveAsked else { return 0 }
        let isDoubtful = hangUpCount == 1 && said.contains("UNKNOWN port 65535")
        return isDoubtful ? Self.doubtfulRetriesMax : Self.busyRetriesMax
    }

    /// The failure as a user-facing error, with a remedy.
    var unreachable: Unreachable {
        let lines = said.split(whereSeparator: \.isNewline).suffix(Self.linesShownMax)
        let login = "ssh \(host.port == nil ? host.description : host.node)"
        var failure = Unreachable(
            node: host.node,
            cause: lines.isEmpty ? "ssh exited with \(code)" : lines.joined(separator: " "),
            remedy: "Check that this works: \(login) true")
        switch code {
        case Self.notStartedCode:
            failure.cause = "cannot run ssh"
            failure.remedy = "Install OpenSSH's client, and put it on PATH"
        case SSHBridge.missingCode:
            failure.cause = "Magpie is not installed there"
            failure.remedy =
                "Put its client on the PATH of ssh's commands, or run: client cluster up \(host)"
        case 128 + SIGALRM: failure.cause = "the login did not finish"
        default:
            guard let refusal else { break }
            (failure.cause, failure.needsPrompt) = (refusal.message, true)
            failure.remedy +=
                ". ssh can ask for a password or about a host key only at a terminal, when a "
                + "command starts"
        }
        return failure
    }
}

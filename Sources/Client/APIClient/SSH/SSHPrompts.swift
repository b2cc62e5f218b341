import Foundation
package import OperatingSystem

/// Where `ssh` may prompt the user; this also applies to the `ssh` for a jump host.
package enum SSHPrompts: Sendable {
    /// No prompts.
    case never
    /// Only a jump host's login may prompt, and only through the user's `SSH_ASKPASS` program.
    case offTerminal
    /// Prompts appear at the terminal or, without one, through the user's `SSH_ASKPASS` program.
    case allowed

    /// Whether ssh has a terminal on which it can ask.
    package static let hasTerminal = Descriptor(path: "/dev/tty") != nil
    /// Whether the user has an `SSH_ASKPASS` program for ssh's prompts.
    package static let hasProgram = Askpass.usersProgram != nil

    var usesTerminal: Bool { self == .allowed && Self.hasTerminal }

    /// The `ssh` invocation that runs `command` on a host; `settings` are passed with `-o`.
    package func ssh(
        to host: SSHHost, running command: String, settings: [String] = [], flags: [String] = []
    ) -> Invocation {
        let mayAsk = self == .allowed && (Self.hasTerminal || Self.hasProgram)
        let options = (settings + (mayAsk ? [] : ["BatchMode=yes"])).flatMap { ["-o", $0] }
        var ssh = Invocation(searching: host.arguments(running: command, options: flags + options))
        if !usesTerminal { Askpass.install(in: &ssh, passesOn: self != .never) }
        return ssh
    }
}

import APIClient
import Console
import Foundation
import OperatingSystem

/// One login to a jump host, which carries the connections to all hosts behind it.
///
/// It is an ssh control master, and exits soon after the last connection closes.
final class SharedGateway {
    private let folder: String

    /// How long the shared ssh login may be idle, for example while the user answers other hosts'
    /// prompts.
    private static let idleSecondsMax = 60

    /// Logs in to the jump host, letting ssh prompt the user.
    ///
    /// Returns `nil` if the gateway is a `ProxyCommand`, or if the user has configured an ssh
    /// control master for it.
    init?(_ gateway: Gateway) throws {
        guard case .jump(let route) = gateway else { return nil }
        let names = route.split(separator: ",").map(String.init)
        let hops = names.compactMap { try? SSHHost($0) }
        guard hops.count == names.count, let last = hops.last,
            Gateway.settings(of: last)["controlpath"] == nil,
            let folder = Files.makeUniqueDirectory("/tmp/magpie-")
        else { return nil }
        self.folder = folder
        let before = names.dropLast().joined(separator: ",")
        var ssh = SSHPrompts.allowed.ssh(
            to: last, running: "",
            settings: [
                "ControlMaster=yes", "ControlPersist=\(Self.idleSecondsMax)",
                "ServerAliveInterval=20",
            ],
            flags: ["-f", "-N", "-S", socket] + (before.isEmpty ? [] : ["-J", before]))
        // Show ssh's instructions for a second factor.
        ssh.errors = .errors
        guard try ssh.start().wait().code == 0 else {
            throw ClientFailure("the login to its jump host \(last) has failed.")
        }
    }

    deinit {
        // Tell the control master to refuse new connections, and exit after the last one.
        _ = try? ProgramResult(
            of: Invocation(searching: ["ssh", "-S", socket, "-O", "stop", "jump"]))
        Files.remove(folder)
    }

    /// The ssh options that reuse the shared login; if that connection has closed, ssh fails
    /// instead of logging in again.
    var settings: [String] {
        [
            "ProxyCommand=ssh -S \(socket) -o ControlMaster=no -o ProxyCommand=false -W '[%h]:%p' jump"
        ]
    }

    private var socket: String { "\(folder)/jump" }
}

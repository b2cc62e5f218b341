import Foundation
import OperatingSystem

/// The jump host or proxy that ssh's configuration sets for a host.
package enum Gateway: Hashable, Sendable {
    /// The value of `ProxyJump`.
    case jump(String)
    /// The value of `ProxyCommand`.
    case command(String)

    /// The timeout for `ssh -G`, which may run commands and resolve names.
    private static let lookupTimeMax: Duration = .seconds(10)
    private static let settingsSizeBytesMax = 1 << 20

    /// Looks up a host's gateway; `nil` if ssh connects directly.
    package init?(of host: SSHHost) {
        let settings = Self.settings(of: host)
        let found =
            settings["proxyjump"].map(Self.jump) ?? settings["proxycommand"].map(Self.command)
        guard let found else { return nil }
        self = found
    }

    /// The ssh settings that `ssh -G` prints for a host, keyed by their lowercase names.
    package static func settings(of host: SSHHost) -> [String: String] {
        let result = try? ProgramResult(
            of: SSHPrompts.never.ssh(to: host, running: "true", flags: ["-G"]),
            within: lookupTimeMax, sizeBytesMax: settingsSizeBytesMax)
        let pairs = String(decoding: result?.output ?? [], as: UTF8.self).split(separator: "\n")
            .map { $0.split(separator: " ", maxSplits: 1).map(String.init) }
        return Dictionary(pairs.filter { $0.count == 2 }.map { ($0[0], $0[1]) }) { $1 }
    }
}

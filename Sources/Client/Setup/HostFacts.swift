import ControlAPI
import Model

/// Facts that a host's shell reports before any Magpie program has run there.
struct HostFacts {
    /// The privileges that a node runs with.
    enum Rights: Equatable {
        case root
        case rootless
        /// Run as root through sudo; if sudo is denied, fall back to rootless unless `required`.
        case sudo(required: Bool)
    }

    private let values: [String: String]

    private static let libcMin = [2, 34]

    /// Reads the output of `HostScript.facts`.
    init(_ lines: [String]) { values = Dictionary(lines.compactMap(\.keyAndValue)) { $1 } }

    /// The host's architecture; `nil` unless it runs Linux on one that nodes may have.
    var architecture: Architecture? {
        Architecture.allCases.first { values["system"] == "Linux \($0)" }
    }
    var user: String { values["user"] ?? "" }
    /// The host's address that ssh connected to.
    var address: String {
        String(values["connection"]?.split(separator: " ").dropFirst(2).first ?? "")
    }
    /// Identifies the machine, so that two host names for the same machine can be detected.
    var machine: String { values["machine"] ?? "" }
    var hostName: Substring { machine.prefix { $0 != " " } }
    /// Identifies the home folder; equal for hosts that share it, and rarely for others.
    var home: String { values["home"] ?? "" }
    /// The paths of the host's system Python interpreters.
    var pythons: [String] { (values["pythons"] ?? "").fields(separatedBy: " ") }
    var hasRootNode: Bool { values["root-node"] != nil }
    var hasOwnNode: Bool { values["own-node"] != nil }
    var mayHaveNode: Bool { hasRootNode || hasOwnNode || values["home-node"] != nil }

    /// Why the portable build cannot run on the host.
    var obstacle: String? {
        guard architecture != nil else {
            return
                "it runs \(values["system"] ?? "an unknown system"), and needs Linux on x86_64 or aarch64"
        }
        let libc = values["libc"] ?? ""
        let version = libc.split { !$0.isNumber }.compactMap { Int($0) }
        guard version.lexicographicallyPrecedes(Self.libcMin) else { return nil }
        return "its system is too old: it has \(libc.isEmpty ? "no glibc" : libc), and needs glibc "
            + "2.34, as in Debian 12, Ubuntu 22.04 or RHEL 9"
    }

    /// Decides whether the node runs as root; an existing node keeps its privileges.
    ///
    /// `isForNewNode` ignores files left by a failed `client cluster up`.
    func rights(wantsRootless: Bool, isForNewNode: Bool) -> Rights {
        if values["uid"] == "0" { return .root }
        if wantsRootless || hasOwnNode { return .rootless }
        if hasRootNode { return .sudo(required: true) }
        let hasFiles = values["home-node"] != nil || !isForNewNode && values["own-files"] != nil
        return hasFiles ? .rootless : .sudo(required: false)
    }
}

package import Gossip
import Model

/// What a node can do for a task, and what its operator allows.
///
/// A node knows its allowed directories and capabilities by name. Peers get only hashes, which they
/// use for explanations and claim order, never to grant access.
package struct NodeAbilities: Sendable {
    /// The bits of `NodeReport.abilities`.
    struct Flags: OptionSet, Sendable {
        let rawValue: UInt8

        static let runsTasks = Flags(rawValue: 1 << 0)
        static let limitsResources = Flags(rawValue: 1 << 1)
        static let limitsDisk = Flags(rawValue: 1 << 2)
        static let allowsHostNetwork = Flags(rawValue: 1 << 3)
        static let hasOtherUsers = Flags(rawValue: 1 << 4)
        static let hasUsersToGive = Flags(rawValue: 1 << 5)
        static let allowsOutboundNetwork = Flags(rawValue: 1 << 6)
        static let canPause = Flags(rawValue: 1 << 7)
    }

    private enum Grants {
        case named(directories: [String], capabilities: [String])
        case fingerprints([UInt32])
        case assumed(Bool)
    }

    private let flags: Flags
    private let grants: Grants
    /// The node's CPU architecture, if reported.
    let architecture: String?
    /// Hashes of the system files that a peer lacks; for this node, see `SystemFiles`.
    private let missingFiles: [UInt32]

    /// This node's abilities.
    package init(_ configuration: some ExecutionSettings) {
        let settings: [(Flags, Bool)] = [
            (.runsTasks, configuration.takesTasks),
            (.limitsResources, configuration.limitsResources),
            (.limitsDisk, configuration.limitsDisk),
            (.canPause, configuration.canPause),
            (.allowsHostNetwork, configuration.allowsHostNetwork),
            (.allowsOutboundNetwork, configuration.allowsOutboundNetwork),
            (.hasOtherUsers, configuration.hasOtherUsers),
            (.hasUsersToGive, configuration.hasUsersToGive),
        ]
        flags = Flags(settings.filter(\.1).map(\.0))
        grants = .named(
            directories: configuration.volumesAllowed,
            capabilities: configuration.capabilitiesAllowed)
        (architecture, missingFiles) = (configuration.architecture, [])
    }

    /// A peer's abilities; unreported ones default to `assumption`.
    init(_ member: NodeMetadata, assuming assumption: Bool) {
        grants = member.report?.grants.map(Grants.fingerprints) ?? .assumed(assumption)
        architecture = member.report?.architecture
        missingFiles = member.report?.missingFiles ?? []
        if let report = member.report {
            flags = Flags(rawValue: report.abilities)
        } else {
            // `isEligible` is false only with a drain or --no-tasks.
            let runsTasks = member.isEligible || member.drain != nil
            flags = runsTasks ? assumption ? Flags(rawValue: .max) : .runsTasks : []
        }
    }

    /// Whether a member accepts tasks, ignoring any drain.
    package static func runsTasks(_ member: NodeMetadata) -> Bool {
        NodeAbilities(member, assuming: false).has(.runsTasks)
    }

    /// Whether a member's daemon accepts `--user-group`; a rootless one that runs tasks does not.
    package static func mayAdmitUsers(_ member: NodeMetadata) -> Bool {
        !runsTasks(member) || NodeAbilities(member, assuming: true).has(.hasUsersToGive)
    }

    /// Whether a member may be able to freeze containers.
    package static func mayPause(_ member: NodeMetadata) -> Bool {
        NodeAbilities(member, assuming: true).has(.canPause)
    }

    /// Whether a member advertises that it allows host networking.
    package static func allowsHostNetwork(_ member: NodeMetadata) -> Bool {
        NodeAbilities(member, assuming: false).has(.allowsHostNetwork)
    }

    /// Whether a node offers tasks an outbound network, and whether it enforces their limits; `nil`
    /// if it runs no tasks or advertises no abilities.
    package static func offers(of member: NodeMetadata) -> (outbound: Bool, limits: Bool)? {
        let own = NodeAbilities(member, assuming: false)
        guard member.report != nil, own.has(.runsTasks) else { return nil }
        return (own.has(.allowsOutboundNetwork), own.has(.limitsResources))
    }

    /// Whether a member may run a task on the host network with its submitter's rights.
    package static func mayMapNetworkUsers(_ member: NodeMetadata) -> Bool {
        let abilities = NodeAbilities(member, assuming: true)
        return [.runsTasks, .allowsHostNetwork, .hasUsersToGive].allSatisfy(abilities.has)
    }

    /// The abilities as advertised to peers.
    package var report: NodeReport {
        var report = NodeReport(abilities: flags.rawValue, grants: nil)
        report.architecture = architecture
        guard case .named(let directories, let capabilities) = grants else { return report }
        // Directories and capabilities can share a set: only paths begin with a slash.
        report.grants = Set((directories + capabilities).map(Self.key)).sorted()
        return report
    }

    /// The 32-bit hash under which an allowed path or capability is advertised to peers.
    package static func key(_ name: String) -> UInt32 { hash(name.utf8) }

    /// Whether the node is known to lack a system file.
    func lacks(file: String) -> Bool {
        !missingFiles.isEmpty && missingFiles.contains(Self.key(file))
    }

    func has(_ flag: Flags) -> Bool { flags.contains(flag) }

    /// Whether a path lies in an allowed directory; the runner resolves symbolic links.
    func allows(path: String) -> Bool {
        switch grants {
        case .assumed(let isAllowed): return isAllowed
        case .named(let directories, _):
            return directories.contains {
                path == $0 || path.hasPrefix($0.hasSuffix("/") ? $0 : $0 + "/")
            }
        case .fingerprints(let allowed):
            // Try the path and each parent, with and without a final slash.
            var prefix = Self.hash([])
            for byte in path.utf8 {
                let longer = Self.hash(CollectionOfOne(byte), after: prefix)
                if byte == UInt8(ascii: "/"), allowed.contains(prefix) || allowed.contains(longer) {
                    return true
                }
                prefix = longer
            }
            return allowed.contains(prefix)
        }
    }

    /// Whether a task may have a capability beyond the usual ones.
    func allows(capability: String) -> Bool {
        let names = [capability, Capabilities.all]
        return switch grants {
        case .assumed(let isAllowed): isAllowed
        case .named(_, let capabilities): names.contains(where: capabilities.contains)
        case .fingerprints(let allowed):
            names.contains { allowed.contains(Self.key($0)) }
        }
    }

    /// 32-bit FNV-1a; all versions must compute the same.
    private static func hash(
        _ bytes: some Sequence<UInt8>, after start: UInt32 = 2_166_136_261
    ) -> UInt32 {
        bytes.reduce(start) { ($0 ^ UInt32($1)) &* 16_777_619 }
    }
}

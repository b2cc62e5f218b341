import Gossip
import Model

/// Decides whether a node can run a task at all, regardless of its load.
///
/// A node knows all its own settings. Of a peer it knows only the advertised labels and capacity.
struct Eligibility: Sendable {
    private let configuration: NodeConfiguration

    init(_ configuration: NodeConfiguration) {
        self.configuration = configuration
    }

    /// Why this node can't run the task; `nil` when it can.
    func check(_ spec: TaskSpec) -> Ineligibility? {
        guard configuration.takesTasks else { return .noTasks }
        if spec.files != nil, configuration.features < .files { return .unknownField("files") }
        if spec.requiredFeatures > configuration.features { return .unknownField("arrays") }
        return Eligibility.check(spec, configuration.labels, configuration.capacity)
            ?? checkPaths(spec) ?? checkLimits(spec) ?? check(spec.options)
            ?? spec.fieldsNotUnderstood.first.map { .unknownField("\($0)") }
    }

    /// Why a member can't run the task, by what it advertises; `nil` when no reason is known.
    static func check(_ spec: TaskSpec, on member: NodeMetadata) -> Ineligibility? {
        // Only a drain and --no-tasks make a member say that it takes no tasks.
        guard member.isEligible || member.drain != nil else { return .noTasks }
        return check(spec, member.labels, member.capacity)
            ?? member.drain.map { .drained(state: $0.stateName, reason: $0.reason) }
    }

    /// Whether a member advertises all that the task needs.
    static func mayRun(_ spec: TaskSpec, on member: NodeMetadata) -> Bool {
        check(spec, on: member) == nil
    }

    /// Whether another live member could run the task once it has room, as far as is known.
    static func anyPeerMayRun(_ spec: TaskSpec, _ membership: Membership) -> Bool {
        membership.members.contains {
            $0.id != membership.id && $0.state == .alive && mayRun(spec, on: $0.metadata)
        }
    }

    private static func check(
        _ spec: TaskSpec, _ labels: [String], _ capacity: Resources
    ) -> Ineligibility? {
        if let missing = spec.constraints.first(where: { !labels.contains($0) }) {
            return .missingLabel(missing)
        }
        for entry in spec.resources.counts.entries where entry.count > capacity.counts[entry.name] {
            return .lacksResource(entry, offered: capacity.counts[entry.name])
        }
        return spec.resources.fits(within: capacity) ? nil : .tooSmall
    }

    private func checkPaths(_ spec: TaskSpec) -> Ineligibility? {
        if spec.account != nil, !configuration.hasUsersToGive { return .noHostUsers }
        if let volume = spec.volumes.first(where: { !isAllowed($0.source) }) {
            return .volumeForbidden(volume.source)
        }
        if case .directory(let root) = spec.rootfs, !isAllowed(root) {
            return .rootfsForbidden(root)
        }
        return nil
    }

    private func checkLimits(_ spec: TaskSpec) -> Ineligibility? {
        let isMet = configuration.limitsResources || !spec.asksForLimits
        return isMet || spec.options.isBestEffort ? nil : .noResourceLimits
    }

    private func check(_ options: ContainerOptions) -> Ineligibility? {
        let forbidden = Capabilities.forbidden(options, allowed: configuration.capabilitiesAllowed)
        if let capability = forbidden.first { return .capabilityForbidden(capability) }
        if options.network == .host, !configuration.allowsHostNetwork {
            return .hostNetworkForbidden
        }
        if options.diskBytes != nil, !options.isBestEffort, !configuration.limitsDisk {
            return .noDiskQuotas
        }
        if options.hasUserNamespace, !configuration.hasUsersToGive { return .noUserNamespaces }
        if let user = options.user, !configuration.hasOtherUsers,
            !["root", "0", "root:root", "0:0"].contains(user)
        {
            return .noSubordinateUsers
        }
        return nil
    }

    /// Whether a path lies in an allowed directory; the runner resolves symbolic links.
    private func isAllowed(_ path: String) -> Bool {
        configuration.volumesAllowed.contains { directory in
            path == directory
                || path.hasPrefix(directory.hasSuffix("/") ? directory : directory + "/")
        }
    }
}

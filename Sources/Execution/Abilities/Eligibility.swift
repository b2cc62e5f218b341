import Content
package import Gossip
package import Model

/// Decides whether a node can run a task at all, regardless of its load.
///
/// The same rules apply to this node's settings and to those that a peer advertises.
package struct Eligibility: Sendable {
    private let abilities: NodeAbilities
    private let name: String
    private let labels: [String]
    private let capacity: Resources
    private let faults: [MachineFault]
    private let architecture: String?
    /// Whether the rules are this node's; which fields a peer understands is unknown.
    private let isOwn: Bool

    /// The rules for this node.
    package init(_ configuration: some ExecutionSettings) {
        abilities = NodeAbilities(configuration)
        (name, labels, capacity) = (
            configuration.name, configuration.labels, configuration.capacity
        )
        isOwn = true
        faults = configuration.mutation.isOn(.ignoresMachineFaults) ? [] : configuration.faults
        architecture =
            configuration.mutation.isOn(.ignoresArchitecture) ? nil : abilities.architecture
    }

    private init(_ member: NodeMetadata, assuming assumption: Bool) {
        abilities = NodeAbilities(member, assuming: assumption)
        (name, labels, capacity) = (member.name, member.labels, member.capacity)
        (isOwn, faults) = (false, member.report?.faults ?? [])
        architecture = abilities.architecture
    }

    /// Why this node can't run the task; `nil` when it can.
    package func check(_ spec: TaskSpec) -> Ineligibility? { reasons(against: spec).first }

    /// Every reason why this node can't run the task.
    package func reasons(against spec: TaskSpec) -> [Ineligibility] {
        guard abilities.has(.runsTasks) else { return [.noTasks] }
        var reasons = checkSize(spec) + checkPaths(spec) + checkSoftware(spec) + checkOptions(spec)
        for fault in faults where fault.obstructs(spec, labels: labels) {
            reasons.append(.faulty(fault))
        }
        if isOwn, let field = spec.fieldsNotUnderstood.first {
            reasons.append(.unknownField("\(field)"))
        }
        return reasons
    }

    /// Why a peer can't run the task, according to its metadata; a drain is listed only if there is
    /// no other reason.
    package static func reasons(against spec: TaskSpec, on member: NodeMetadata) -> [Ineligibility]
    {
        let reasons = Eligibility(member, assuming: true).reasons(against: spec)
        guard reasons.isEmpty, let drain = member.drain else { return reasons }
        return [.drained(state: drain.stateName, reason: drain.reason)]
    }

    /// Whether a member's metadata allows it to run the task.
    package static func mayRun(_ spec: TaskSpec, on member: NodeMetadata) -> Bool {
        reasons(against: spec, on: member).isEmpty
    }

    /// Whether a member could run the task once its drain and its faults are over.
    package static func couldRun(_ spec: TaskSpec, on member: NodeMetadata) -> Bool {
        Eligibility(member, assuming: true).reasons(against: spec).allSatisfy {
            if case .faulty = $0 { true } else { false }
        }
    }

    /// Whether a member accepts tasks, ignoring any drain.
    package static func runsTasks(_ member: NodeMetadata) -> Bool {
        NodeAbilities(member, assuming: true).has(.runsTasks)
    }

    /// Whether a member advertises all that the task needs.
    package static func isConfirmed(_ spec: TaskSpec, on member: NodeMetadata) -> Bool {
        Eligibility(member, assuming: false).check(spec) == nil
    }

    /// Whether another live member could run the task once it has room, as far as is known.
    package static func anyPeerMayRun(_ spec: TaskSpec, _ membership: Membership) -> Bool {
        membership.members.contains {
            $0.id != membership.id && $0.state == .alive && mayRun(spec, on: $0.metadata)
        }
    }

    private func check(constraint: String) -> Ineligibility? {
        guard !labels.contains(constraint), !GPULabel.matches(constraint, labels) else {
            return nil
        }
        guard let nodes = NodeConstraint(constraint) else { return .missingLabel(constraint) }
        return nodes.admits(name) ? nil : .ruledOut(nodes)
    }

    private func checkSize(_ spec: TaskSpec) -> [Ineligibility] {
        var reasons = spec.constraints.compactMap(check(constraint:))
        for entry in spec.resources.counts.entries where entry.count > capacity.counts[entry.name] {
            reasons.append(.lacksResource(entry, offered: capacity.counts[entry.name]))
        }
        let request = spec.resources
        if request.gpuMebibytes > capacity.gpuMebibytes {
            reasons.append(
                .lacksGPUMemory(wanted: request.gpuMebibytes, offered: capacity.gpuMebibytes))
        }
        func compare(_ kind: LimitKind) {
            let (wanted, offered) = (kind.amount(in: request), kind.amount(in: capacity))
            if wanted > offered {
                reasons.append(.tooSmall(kind, wanted: wanted, offered: offered))
            }
        }
        compare(.cpus)
        compare(.memory)
        return reasons
    }

    private func checkPaths(_ spec: TaskSpec) -> [Ineligibility] {
        var reasons: [Ineligibility] = []
        if spec.account != nil, !abilities.has(.hasUsersToGive) { reasons.append(.noHostUsers) }
        for volume in spec.volumes where !abilities.allows(path: volume.source) {
            let reason = Ineligibility.volumeForbidden(volume.source)
            if !reasons.contains(reason) { reasons.append(reason) }
        }
        if case .directory(let root) = spec.rootfs, !abilities.allows(path: root) {
            reasons.append(.rootfsForbidden(root))
        }
        return reasons
    }

    private func checkSoftware(_ spec: TaskSpec) -> [Ineligibility] {
        if let architecture, let wanted = spec.requiredArchitecture, architecture != wanted {
            return [
                .otherArchitecture(ArchitectureMismatch(spec, own: architecture, wanted: wanted))
            ]
        }
        return spec.hostFiles.filter(abilities.lacks).map(Ineligibility.missingFile)
    }

    private func checkOptions(_ spec: TaskSpec) -> [Ineligibility] {
        let options = spec.options
        var reasons: [Ineligibility] = []
        if !abilities.has(.limitsResources), !options.isBestEffort, spec.asksForLimits {
            reasons.append(.noResourceLimits)
        }
        if !options.capabilitiesAdded.isEmpty {
            let forbidden = Capabilities.forbidden(options, allowed: [])
                .filter { !abilities.allows(capability: $0) }
            reasons += forbidden.map(Ineligibility.capabilityForbidden)
        }
        if options.network == .host, !abilities.has(.allowsHostNetwork) {
            reasons.append(.hostNetworkForbidden)
        }
        if options.network == .outbound, !abilities.has(.allowsOutboundNetwork) {
            reasons.append(.outboundNetworkForbidden)
        }
        if options.diskBytes != nil, !options.isBestEffort, !abilities.has(.limitsDisk) {
            reasons.append(.noDiskQuotas)
        }
        if options.hasUserNamespace, !abilities.has(.hasUsersToGive) {
            reasons.append(.noUserNamespaces)
        }
        if let user = options.user, !abilities.has(.hasOtherUsers),
            !["root", "0", "root:root", "0:0"].contains(user)
        {
            reasons.append(.noSubordinateUsers)
        }
        return reasons
    }
}

extension TaskSpec {
    /// The host files that the task's software needs; none with an image or custom root.
    package var hostFiles: [String] { rootfs == .host ? software?.systemFiles ?? [] : [] }
}

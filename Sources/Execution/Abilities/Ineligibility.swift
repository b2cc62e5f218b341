package import Messaging
package import Model

/// Why a node can't run a task, however much room it has.
package enum Ineligibility: Hashable, Sendable {
    /// The node was started with `--no-tasks`.
    case noTasks
    /// The node is starting, shutting down or leaving, which its peers cannot see.
    case stopping
    /// Something is wrong with the node at the moment.
    case troubled(NodeTrouble)
    /// The node's machine lacks something that the task needs.
    case faulty(MachineFault)
    /// The node's metadata has no room to say what it allows.
    case unconfirmed
    /// An operator has drained the node, or is draining it, perhaps with a reason.
    case drained(state: String, reason: String)
    /// The task is constrained to a label that the node lacks.
    case missingLabel(String)
    /// The task is restricted to other nodes, or excludes this one.
    case ruledOut(NodeConstraint)
    /// The task requests more cores or memory than the node's whole capacity.
    case tooSmall(LimitKind, wanted: UInt64, offered: UInt64)
    /// The task requests more of a named resource than the node has.
    case lacksResource(ResourceCounts.Entry, offered: UInt32)
    /// The task requests a larger part than any GPU of the node can give, in MiB.
    case lacksGPUMemory(wanted: UInt32, offered: UInt32)
    /// The volume is outside the allowed directories.
    case volumeForbidden(String)
    /// The root file system is outside the allowed directories.
    case rootfsForbidden(String)
    /// The task needs another architecture.
    case otherArchitecture(ArchitectureMismatch)
    /// The task's software needs a host file that the node lacks.
    case missingFile(String)
    /// The task sets resource limits, and the node can't enforce any.
    case noResourceLimits
    /// The task adds a capability that is not allowed.
    case capabilityForbidden(String)
    /// The task wants the host's network, which is not allowed.
    case hostNetworkForbidden
    /// The task wants an outbound network, which is not allowed.
    case outboundNetworkForbidden
    /// The task sets a disk limit, and the node can't enforce it.
    case noDiskQuotas
    /// The task wants a private user namespace, and the node has no UIDs to map into it.
    case noUserNamespaces
    /// The task runs as a user other than root, and the node has no subordinate UIDs.
    case noSubordinateUsers
    /// The task must run as the Unix user who submitted it, and the node is rootless.
    case noHostUsers
    /// The task's spec has a required field that the node's version does not know; holds its tag.
    case unknownField(String)

    /// Whether the reason is a drain.
    package var isDrain: Bool {
        if case .drained = self { true } else { false }
    }

    /// Whether the reason is a current problem of the node, not a setting.
    package var isTrouble: Bool {
        if case .troubled = self { true } else { false }
    }

    /// How much of the requested resource the node has, if the reason is that it has too little.
    package var offeredShare: Double? {
        switch self {
        case .tooSmall(_, let wanted, let offered): Double(offered) / Double(wanted)
        case .lacksResource(let wanted, let offered): Double(offered) / Double(wanted.count)
        case .lacksGPUMemory(let wanted, let offered): Double(offered) / Double(wanted)
        default: nil
        }
    }
}

extension Ineligibility: CustomStringConvertible {
    /// The reason as a verb phrase, to follow "the node" or a node's name.
    package var description: String {
        switch self {
        case .noTasks: "runs no tasks: it was started with --no-tasks"
        case .stopping: "does not accept tasks: it is shutting down or leaving"
        case .troubled(let trouble): trouble.predicate()
        case .faulty(let fault): fault.predicate
        case .unconfirmed: "allows too many directories to tell other nodes which"
        case .drained(let state, let reason): "is \(state)\(reason.isEmpty ? "" : " (\(reason))")"
        case .missingLabel(let label): "does not have the label \(label)"
        case .ruledOut(let constraint): "is ruled out by the constraint \(constraint)"
        case .tooSmall(let kind, let wanted, let offered):
            "is too small: it offers \(kind.text(offered)), and the task requests "
                + (kind.number(wanted) == kind.number(offered)
                    ? "\(kind.number(wanted - offered)) more" : kind.number(wanted))
        case .lacksResource(let wanted, offered: 0) where wanted.name == ResourceCounts.gpu:
            "has no GPU"
        case .lacksResource(let wanted, offered: 0):
            "does not have the resource \(wanted.name)"
        case .lacksResource(let wanted, let offered):
            "has only \(Self.text(offered, of: wanted.name)), and the task requests \(wanted.count)"
        case .lacksGPUMemory(_, offered: 0): "has no GPU that tasks can share"
        case .lacksGPUMemory(let wanted, let offered):
            "has no GPU with more than \(Resources.gpuText(offered)), and the task requests "
                + Resources.gpuText(wanted)
        case .volumeForbidden(let path): "does not allow the volume \(path) (--allow-volume)"
        case .rootfsForbidden(let path):
            "does not allow the root file system \(path) (--allow-volume)"
        case .otherArchitecture(let mismatch): mismatch.reason
        case .missingFile(let path): "does not have \(path), which the task's software needs"
        case .noResourceLimits:
            "can't limit memory, CPU or processes: it is rootless, without delegated cgroups"
        case .capabilityForbidden(let name): "does not allow the capability \(name) (--allow-cap)"
        case .hostNetworkForbidden: "does not allow host networking (--allow-host-network)"
        case .outboundNetworkForbidden:
            "does not allow outbound networking (--allow-outbound-network)"
        case .noDiskQuotas: "can't limit disk usage: its data directory has no project quotas"
        case .noUserNamespaces: "can't create a private user namespace (--userns): it is rootless"
        case .noSubordinateUsers:
            "can only run tasks as root: it is rootless and has no subordinate UIDs (configure "
                + "/etc/subuid)"
        case .noHostUsers: "can't run the task as the Unix user who submitted it: it is rootless"
        case .unknownField(let tag):
            "runs an older version that does not support an option of the task (field \(tag))"
        }
    }

    /// An amount of a named resource, such as "2 GPUs".
    package static func text(_ count: UInt32, of resource: String) -> String {
        resource == ResourceCounts.gpu
            ? counted(Int(count), "GPU") : "\(count) of the resource \(resource)"
    }
}

extension Ineligibility {
    /// How to make `node` eligible for the task; `nil` if the cause goes away by itself.
    package func remedy(on node: String) -> String? {
        func restart(with option: String, _ value: String? = nil) -> String {
            let change = value.map { OptionChange(option, adding: $0, on: [node]) }
            return "restart \(node) with \(change ?? OptionChange(option, on: [node]))"
        }
        let asRoot = "add a node whose daemon runs as root"
        return switch self {
        case .noTasks:
            "restart \(node) without --no-tasks "
                + OptionChange("no-tasks", to: "", on: [node]).hint
        case .stopping: nil
        case .troubled(let trouble): trouble.remedy(on: node)
        case .faulty(let fault): fault.remedy(on: node)
        case .unconfirmed: "run 'client why' on \(node), which knows what it allows"
        case .drained: "run 'client nodes resume \(node)' when its maintenance is over"
        case .missingLabel(let label) where label.starts(with: "shared-dir="):
            restart(with: "shared-dir", String(label.dropFirst("shared-dir=".count)))
        // The GPU driver supplies this label, so don't advise adding it by hand.
        case .missingLabel(let label) where label.hasPrefix(GPULabel.prefix):
            "ask for another model of GPU ('client nodes --gpus' lists them)"
        case .missingLabel(let label): restart(with: "label", label)
        case .ruledOut(let constraint): "submit the task without the constraint \(constraint)"
        case .tooSmall(let kind, _, _): "request less with --\(kind.name) (or add a larger node)"
        case .lacksResource(let wanted, _):
            "add a node with \(Self.text(wanted.count, of: wanted.name))"
        case .lacksGPUMemory(_, offered: 0):
            "add a node with an NVIDIA card that reports its memory, without MIG or exclusive mode; a card that uses the machine's memory takes only --gpus"
        case .lacksGPUMemory: "request less with --gpu-memory"
        case .volumeForbidden(let path), .rootfsForbidden(let path):
            restart(with: "allow-volume", path)
        case .otherArchitecture(let mismatch): mismatch.remedy
        case .missingFile(let path):
            SystemPython(path: path)?.remedy ?? "install \(path) on \(node)"
        case .noResourceLimits:
            "submit the task with --best-effort to run it without limits (or \(asRoot))"
        case .capabilityForbidden(let name): restart(with: "allow-cap", name)
        case .hostNetworkForbidden: restart(with: "allow-host-network")
        case .outboundNetworkForbidden: restart(with: "allow-outbound-network")
        case .noDiskQuotas:
            "submit the task with --best-effort to run it without a disk limit (or add a node that "
                + "runs as root, with its data directory on a file system mounted with prjquota)"
        case .noUserNamespaces: "submit the task without --userns (or \(asRoot))"
        case .noSubordinateUsers:
            "submit the task without --user (or give the daemon's user a range in /etc/subuid and "
                + "/etc/subgid on \(node), and restart it)"
        case .noHostUsers: asRoot
        case .unknownField: "upgrade \(node)"
        }
    }
}

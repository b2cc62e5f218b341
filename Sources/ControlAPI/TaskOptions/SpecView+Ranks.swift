import Model

/// The options that run one task on several nodes.
extension SpecView {
    /// The multi-node options; `nodes` must come first, since `launcher` amends what `nodes` sets.
    static let rankOptions: [TaskOption] = [
        TaskOption(
            "nodes", .init("nodes", value: "count"), view: \.nodes, spec: \.ranks, type: .ranks,
            help: "Run on this many nodes at once, with one rank on each. Resources are per rank. "
                + "Ranks use the host network, which nodes allow with --allow-host-network."
        ).only(.commands).replacing("network"),
        TaskOption(
            "launcher", .init("launcher"), view: \.launcher, spec: \.launchesRanks, type: .flag,
            help: "Run the command on rank 0 alone. It starts the other ranks' processes, as "
                + "mpirun does, and its exit ends them."
        ).only(.commands),
    ]

    /// Rejects options that conflict with `--nodes`, before any file is uploaded.
    func checkRanks(in spec: TaskSpec) throws(InvalidInput) {
        guard spec.ranks != nil else {
            guard launcher == true else { return }
            throw InvalidInput(field: "launcher", "needs a number of nodes; add --nodes COUNT")
        }
        let hasOwnName = ![nil, ContainerOptions.nodeHostname].contains(spec.options.hostname)
        let hasOwnNetwork = container.network != nil && spec.options.network != .host
        let conflicts: [(isPresent: Bool, field: String, cause: String)] = [
            (spec.array != nil, "array", "each member of an array runs on one node"),
            (spec.isPreemptible, "preemptible", "ranks are not preempted"),
            (spec.onPartition == .wait, "on_partition", "ranks do not wait for a lost one"),
            (hasOwnNetwork, "network", "ranks use the host network"),
            (spec.options.hasUserNamespace, "userns", "ranks use the host network"),
            (hasOwnName, "hostname", "each rank has the host name of its node"),
        ]
        guard let conflict = conflicts.first(where: \.isPresent) else { return }
        throw InvalidInput(
            field: conflict.field,
            "cannot be combined with --nodes, since \(conflict.cause); omit one of them")
    }
}

extension TaskSpec {
    fileprivate var launchesRanks: Bool {
        get { ranks?.hasLauncher == true }
        set { ranks?.hasLauncher = newValue }
    }
}

extension OptionType<UInt32, RankSpec> {
    fileprivate static let ranks: Self = {
        let countMax = UInt32(RankSpec.counts.upperBound)
        var type = OptionType<UInt32, UInt32>.count(in: 1...countMax)
        type.parse = { (values) throws(InvalidInput) in
            guard let count = UInt32(values[0]) else {
                throw InvalidInput(
                    "\(values[0]) is not a number of nodes; use 1 to \(countMax), or --node to "
                        + "choose the node that the client connects to")
            }
            return count
        }
        return type.converted(
            read: { RankSpec(count: Int($0)) }, show: { UInt32(clamping: $0.count) })
    }()
}

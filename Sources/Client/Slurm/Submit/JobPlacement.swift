import Console
import ControlAPI
import JobRuntime
import Model

/// The nodes on which a job may run, and the constraints that keep it there.
struct JobPlacement {
    let partition: String
    private(set) var nodes: [NodeView]
    private(set) var labels: [String] = []
    /// The architecture that `--constraint` names.
    private(set) var architecture: Architecture?

    /// Applies `--partition`, `--constraint`, `--nodelist` and `--exclude` to the cluster's nodes.
    ///
    /// If several partitions are given, the first with nodes is used, since a task's constraints
    /// cannot express alternatives.
    init(_ arguments: SlurmArguments, gpuType: String?, among all: [NodeView]) throws {
        let wanted = arguments["partition"] ?? Partition.defaultName
        let named = wanted.fields(separatedBy: ",").map { Partition($0, among: all) }
        guard let chosen = named.first(where: { !$0.nodes.isEmpty }) else {
            throw ClientFailure(
                "invalid partition specified: \(wanted); a partition is the nodes that were started "
                    + "with --label partition=NAME; see: sinfo")
        }
        (partition, nodes, labels) = (chosen.name, chosen.nodes, chosen.label.map { [$0] } ?? [])
        let features = arguments["constraint"] ?? ""
        guard !features.contains(where: "|[(*".contains) else {
            throw ClientFailure("--constraint \(features) is not supported: join features with &")
        }
        for name in features.split(whereSeparator: "&,".contains).map(String.init) {
            let label = name.isAssignment ? name : "\(NodeView.featureKey)=\(name)"
            if let kind = Architecture(name), !all.contains(where: { $0.labels.contains(label) }) {
                try require(kind)
            } else {
                try require(label, for: "Invalid feature specification")
            }
        }
        if let gpuType {
            try require("gpu=\(gpuType)", for: "Invalid generic resource (gres) specification")
        }
        try readNodeList(arguments, among: all)
        let excluded = try SlurmText.hosts(arguments["exclude"] ?? "")
        try require(NodeConstraint(names: excluded, excludes: true), for: "--exclude")
    }

    /// Narrows `nodes` to those with `label`; if none remain, throws an error about `subject`.
    mutating func require(_ label: String, for subject: String) throws {
        nodes = nodes.filter { $0.labels.contains(label) || GPULabel.matches(label, $0.labels) }
        labels.append(label)
        guard nodes.isEmpty else { return }
        throw ClientFailure(
            "\(subject): no node that could run the job has the label \(label); see: client nodes"
                + (label.hasPrefix(GPULabel.prefix) ? " --gpus" : ""))
    }

    private mutating func require(_ kind: Architecture) throws {
        nodes = nodes.filter { $0.arch ?? "\(Architecture.amd64)" == "\(kind)" }
        architecture = kind
        guard nodes.isEmpty else { return }
        throw ClientFailure(
            "Invalid feature specification: no node that could run the job is \(kind); see: client nodes"
        )
    }

    /// Applies `--nodelist`, which restricts the job to the listed nodes.
    private mutating func readNodeList(_ arguments: SlurmArguments, among all: [NodeView]) throws {
        guard let list = arguments["nodelist"] else { return }
        let names = try SlurmText.hosts(list)
        if let unknown = names.first(where: { name in !all.contains { $0.name == name } }) {
            throw ClientFailure("Invalid node name specified: \(unknown); see: sinfo -N")
        }
        try require(NodeConstraint(names: names, excludes: false), for: "--nodelist")
    }

    private mutating func require(_ constraint: NodeConstraint, for option: String) throws {
        guard !constraint.names.isEmpty else { return }
        guard !constraint.names.contains(where: { $0.contains("/") }) else {
            throw ClientFailure("\(option) with a file is not supported: list the nodes' names")
        }
        nodes = nodes.filter { constraint.admits($0.name) }
        labels.append(constraint.description)
        guard nodes.isEmpty else { return }
        throw ClientFailure(
            "Requested node configuration is not available: \(option) leaves no node that could "
                + "run the job; see: sinfo -N")
    }
}

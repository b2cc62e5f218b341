import ControlAPI

/// The nodes on which a job may run, and the labels that keep it there.
struct JobPlacement {
    let partition: String
    private(set) var nodes: [NodeView]
    private(set) var labels: [String] = []

    /// Applies `--partition`, `--constraint`, `--nodelist` and `--exclude` to the cluster's nodes.
    ///
    /// Of several partitions it takes the first that has nodes, since a task cannot name alternatives.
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
            try require(label, for: "Invalid feature specification")
        }
        if let gpuType {
            try require("gpu=\(gpuType)", for: "Invalid generic resource (gres) specification")
        }
        if let list = arguments["nodelist"] { try keep(to: SlurmText.hosts(list), of: list) }
        let excluded = try SlurmText.hosts(arguments["exclude"] ?? "")
        if nodes.contains(where: { $0.isUp && excluded.contains($0.name) }) {
            let others = nodes.map(\.name).filter { !excluded.contains($0) }
            try select(others, for: "--exclude \(arguments["exclude"] ?? "")")
        }
    }

    /// Keeps the nodes that have a label; `subject` begins the error if there are none.
    mutating func require(_ label: String, for subject: String) throws {
        nodes = nodes.filter { $0.labels.contains(label) }
        labels.append(label)
        guard nodes.isEmpty else { return }
        throw ClientFailure(
            "\(subject): no node that could run the job has the label \(label); see: client nodes")
    }

    private mutating func keep(to names: [String], of list: String) throws {
        guard names.count == 1 else {
            throw ClientFailure("--nodelist \(list) is not supported: a job runs on one node")
        }
        guard nodes.contains(where: { $0.name == names[0] }) else {
            throw ClientFailure("Invalid node name specified: \(list); see: sinfo -N")
        }
        if nodes.count > 1 { try select(names, for: "--nodelist \(list)") }
    }

    /// Requires a label that exactly these of the nodes have: tasks choose nodes by labels alone.
    private mutating func select(_ names: [String], for option: String) throws {
        let label = nodes.flatMap(\.labels).first { label in
            nodes.allSatisfy { $0.labels.contains(label) == names.contains($0.name) }
        }
        guard let label else {
            throw ClientFailure(
                "\(option) is not supported unless the wanted nodes have a label that the others "
                    + "lack; start them with --label, or use --partition")
        }
        try require(label, for: option)
    }
}

import APIClient
import ControlAPI

/// A Slurm partition: the nodes with the label `partition=NAME`.
///
/// A partition named `KEY=VALUE` instead consists of the nodes with that label.
struct Partition: Sendable {
    /// The partition of all nodes, in which jobs run unless they name another.
    static let defaultName = "all"
    private static let key = "partition"

    let name: String
    let nodes: [NodeView]

    /// The node label that puts a node in this partition; `nil` for the default partition.
    var label: String? {
        name == Self.defaultName ? nil : name.isAssignment ? name : "\(Self.key)=\(name)"
    }

    init(_ name: String, among nodes: [NodeView]) {
        self.name = name
        self.nodes = nodes.filter {
            name == Self.defaultName || $0.labels.contains(name)
                || $0.values(of: Self.key).contains(name)
        }
    }

    /// The default partition, and those that the nodes' labels name.
    static func all(among nodes: [NodeView]) -> [Partition] {
        let names = Set(nodes.flatMap { $0.values(of: key) }).subtracting([defaultName])
        return ([defaultName] + names.sorted()).map { Partition($0, among: nodes) }
    }
}

extension NodeView {
    /// The key of the node labels that Slurm's `--constraint` matches.
    static let featureKey = "feature"

    func values(of key: String) -> [String] {
        labels.compactMap(\.keyAndValue).filter { $0.key == key }.map(\.value)
    }

    var wholeCPUs: Int { Int(cpus) }
    var mebibytes: Int { Int(memory >> 20) }
}

extension Connection {
    /// The nodes that run tasks, including those that are down, sorted by name.
    func computeNodes() async throws -> [NodeView] {
        try await nodes().filter(\.state.isMember).filter {
            $0.eligible || $0.drain != nil || !$0.state.isUp
        }.sorted { $0.name < $1.name }
    }
}

import Execution
import Messaging
import Model

/// Summarizes why no node runs a task, and what would help, in one sentence each.
///
/// Nodes with the same reasons are grouped, and the groups closest to eligible come first.
struct ObstacleSummary {
    private struct Group {
        let reasons: [Ineligibility]
        /// The nodes' names, sorted; never empty.
        let names: [String]

        /// How many settings must change for these nodes to run the task; `.max` for `--no-tasks`.
        var distance: Int {
            reasons == [.noTasks] ? .max : reasons.count { !$0.isTrouble && !$0.isDrain }
        }

        /// The largest part of a requested resource that these nodes lack.
        var shortfall: Double { 1 - (reasons.compactMap(\.offeredShare).min() ?? 1) }
    }

    /// The most groups of nodes that the summary describes.
    static let groupsMax = 4
    /// The most reasons that the summary gives per node.
    static let reasonsMax = 4
    /// The most names that the summary gives per group.
    private static let namesMax = 3

    private let groups: [Group]

    init(_ nodes: [(name: String, reasons: [Ineligibility])]) {
        // Group by text: the memory of like machines differs by less than a message shows.
        groups = Dictionary(grouping: nodes) { $0.reasons.map(\.description) }.values
            .map { Group(reasons: $0[0].reasons, names: $0.map(\.name).sorted()) }
            .sorted { left, right in
                let (one, other) = (
                    (left.distance, left.shortfall, right.names.count, left.names[0]),
                    (right.distance, right.shortfall, left.names.count, right.names[0])
                )
                guard one == other else { return one < other }
                return Self.predicate(left.reasons) < Self.predicate(right.reasons)
            }
    }

    /// One node's reasons, as a verb phrase to follow its name in a sentence.
    static func predicate(_ reasons: [Ineligibility]) -> String {
        let rest = reasons.count - reasonsMax
        return reasons.prefix(reasonsMax).map(\.description).joined(separator: ", and ")
            + (rest > 0 ? ", and has \(counted(rest, "more obstacle"))" : "")
    }

    /// Why each group of nodes cannot run the task.
    var reason: String {
        var clauses = groups.prefix(Self.groupsMax).map { group in
            "\(Self.subject(group.names)) \(Self.predicate(group.reasons))"
        }
        let rest = groups.dropFirst(Self.groupsMax).reduce(0) { $0 + $1.names.count }
        if rest > 0 {
            clauses.append("'client why' gives the reasons of \(counted(rest, "more node"))")
        }
        return clauses.joined(separator: "; ")
    }

    /// What all nodes that run tasks lack, to follow "no node"; `nil` if their reasons differ.
    var commonLack: String? {
        let lists = groups.map(\.reasons).filter { $0 != [.noTasks] }
        guard let demands = lists.first?.map(\.demand), demands.count <= Self.reasonsMax,
            lists.allSatisfy({ $0.map(\.demand) == demands })
        else { return nil }
        let lacks = demands.indices.compactMap { index in
            lists.map { $0[index] }.max { $0.offeredShare ?? 0 < $1.offeredShare ?? 0 }?.lack
        }
        return lacks.count == demands.count ? lacks.joined(separator: ", and none ") : nil
    }

    /// Alternative ways to get the task started.
    var remedies: [String] {
        groups.prefix(Self.groupsMax).compactMap { group -> String? in
            let steps = group.reasons.prefix(Self.reasonsMax).compactMap {
                $0.remedy(on: group.names[0])
            }
            return steps.isEmpty ? nil : Self.unique(steps).joined(separator: ", and ")
        }.reduce([]) { Self.unique($0 + [$1]) }
    }

    /// The nodes of a group, as the subject of a verb in the singular.
    private static func subject(_ names: [String]) -> String {
        guard let last = names.last, names.count > 1 else { return names.joined() }
        return names.count > namesMax
            ? "each of \(NameList(names, shownMax: namesMax))"
            : "each of \(names.dropLast().joined(separator: ", ")) and \(last)"
    }

    private static func unique(_ texts: [String]) -> [String] {
        texts.reduce([]) { $0.contains($1) ? $0 : $0 + [$1] }
    }
}

extension Ineligibility {
    /// The reason without what the node offers, so that it is equal for nodes of all sizes.
    fileprivate var demand: Ineligibility {
        switch self {
        case .tooSmall(let kind, let wanted, _): .tooSmall(kind, wanted: wanted, offered: 0)
        case .lacksResource(let wanted, _): .lacksResource(wanted, offered: 0)
        case .lacksGPUMemory(let wanted, _): .lacksGPUMemory(wanted: wanted, offered: 0)
        default: self
        }
    }

    /// The reason of the node that offers most, to follow "no node"; `nil` if it needs the names.
    fileprivate var lack: String? {
        switch self {
        case .tooSmall(let kind, let wanted, let offered):
            "has \(kind.text(wanted)) (the most is "
                + (kind.number(wanted) == kind.number(offered)
                    ? "\(kind.number(wanted - offered)) less)" : "\(kind.number(offered)))")
        case .lacksResource(let wanted, offered: 0):
            wanted.name == ResourceCounts.gpu ? "has a GPU" : "has the resource \(wanted.name)"
        case .lacksResource(let wanted, let offered):
            "has \(Self.text(wanted.count, of: wanted.name)) (the most is \(offered))"
        case .lacksGPUMemory(_, offered: 0): "has a GPU that tasks can share"
        case .lacksGPUMemory(let wanted, let offered):
            "has a GPU with \(Resources.gpuText(wanted)) (the most is \(Resources.gpuText(offered)))"
        case .volumeForbidden(let path): "allows the volume \(path) (--allow-volume)"
        case .rootfsForbidden(let path): "allows the root file system \(path) (--allow-volume)"
        case .missingFile(let path): "has \(path), which the task's software needs"
        case .capabilityForbidden(let name): "allows the capability \(name) (--allow-cap)"
        case .hostNetworkForbidden: "allows host networking (--allow-host-network)"
        case .outboundNetworkForbidden: "allows outbound networking (--allow-outbound-network)"
        default: nil
        }
    }
}

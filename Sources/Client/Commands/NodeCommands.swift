import ArgumentParser
import ControlAPI
import Foundation
import NIOHTTP1

/// `client nodes`: the membership view, and what a person can say about a member.
struct NodesCommand: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "nodes", abstract: "List, drain, resume, forget or evict nodes.",
        subcommands: [
            NodesListCommand.self, NodesDrainCommand.self, NodesResumeCommand.self,
            ForgetCommand.self, EvictCommand.self,
        ],
        defaultSubcommand: NodesListCommand.self)
}

/// `client nodes list`, or `client nodes` for short.
struct NodesListCommand: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "list", abstract: "List the cluster's nodes.",
        discussion: """
            Shows the membership as the connected node sees it. LOCK is the node's role in the \
            cluster lock (leader or voter). LOAD is the largest reserved share of its CPU, memory \
            or a countable resource. If any node has GPUs or other countable resources, RESOURCES \
            shows them as NAME=USED/TOTAL.

            STATE is 'draining' or 'drained' for a live node that is out of service, and for \
            example 'dead,drained' while it is down. REASON is the note given to 'client nodes drain'.

            VERSION appears when the nodes run different releases, and PROBLEMS when a node reports \
            one, such as a full disk; 'client health' gives the remedy.

            With -o wide, STORE is the disk space of a node's task files, UNFETCHED how much of \
            that nobody has fetched, and FREE what is left on its disk.
            """)

    @OptionGroup var common: CommonOptions
    @OptionGroup var list: ListOptions

    func run() async throws {
        let path = APIPaths.nodes + ([.wide, .json].contains(list.output) ? "?stores=true" : "")
        let nodes = try await reporting {
            try await Connection(common.node).ask(.GET, path, as: [NodeView].self)
                .sorted { ($0.name, $0.id) < ($1.name, $1.id) }
        }
        switch list.output {
        case .json: Output.line(try json(nodes))
        case .name: for node in nodes { Output.line(node.name) }
        case .table, .wide:
            for line in NodesListCommand.table(nodes, isWide: list.output == .wide).lines {
                Output.line(line)
            }
        }
    }

    static func table(_ nodes: [NodeView], isWide: Bool) -> Table {
        let hasResources = nodes.contains { $0.resources?.isEmpty == false }
        let hasReasons = nodes.contains { $0.drain?.reason != nil }
        let hasProblems = nodes.contains { $0.problems?.isEmpty == false }
        // A daemon that reports no node's problems also takes release 0.2.0 for 0.1.0.
        let isDaemonOlder = nodes.allSatisfy { $0.problems == nil }
        let current = nodes.filter { $0.state != "left" && $0.state != "evicted" }
        let hasVersions = !isWide && Set(current.map(\.version)).count > 1
        let hasStores = isWide && nodes.contains { $0.store != nil }
        var table = Table(
            header: ["NAME", "STATE", "ADDRESS", "LOCK", "TASKS", "LOAD", "CPUS", "MEMORY"]
                + (isWide ? ["ELIGIBLE", "INCARNATION", "VERSION", "LABELS", "ID", "EVICTED"] : [])
                + (hasResources ? ["RESOURCES"] : []) + (hasReasons ? ["REASON"] : [])
                + (hasVersions ? ["VERSION"] : []) + (hasProblems ? ["PROBLEMS"] : [])
                + (hasStores ? ["STORE", "UNFETCHED", "FREE"] : []))
        for node in nodes {
            let version = isDaemonOlder && node.version == "0.1.0" ? "0.1.0/0.2.0" : node.version
            var row = [
                node.name, state(of: node), node.address,
                node.leader ? "leader" : node.voter ? "voter" : "-", "\(node.running)",
                String(format: "%.0f %%", node.load * 100), plain(node.cpus), size(node.memory),
            ]
            if isWide {
                row += [
                    node.eligible ? "yes" : "no", "\(node.incarnation)", version,
                    node.labels.isEmpty ? "-" : node.labels.joined(separator: ","), node.id,
                    node.evicted.map {
                        "\(ClockZone.local.text($0, showsMilliseconds: true)) at \(node.evictedBy ?? "?")"
                    } ?? "-",
                ]
            }
            if hasResources { row.append(text(node.resources ?? [:])) }
            if hasReasons { row.append(node.drain?.reason ?? "-") }
            if hasVersions { row.append(version) }
            if hasProblems { row.append(problems(of: node)) }
            if hasStores {
                let sizes = node.store.map { [$0.usedBytes, $0.unfetchedBytes, $0.freeBytes] }
                row += sizes?.map(UsageText.bytes) ?? ["-", "-", "-"]
            }
            table.rows.append(row)
        }
        return table
    }

    static func state(of node: NodeView) -> String {
        guard let drain = node.drain else { return node.state }
        return node.state == "alive" ? drain.state : "\(node.state),\(drain.state)"
    }

    private static func problems(of node: NodeView) -> String {
        guard let problems = node.problems else { return node.state == "alive" ? "unknown" : "-" }
        return problems.isEmpty ? "-" : problems.joined(separator: ",")
    }

    static func text(_ resources: [String: ResourceView]) -> String {
        guard !resources.isEmpty else { return "-" }
        return resources.sorted { $0.key < $1.key }
            .map { "\($0.key)=\($0.value.used)/\($0.value.total)" }.joined(separator: ",")
    }
}

/// `client nodes forget`: declares a node gone for good.
struct ForgetCommand: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "forget", abstract: "Declare a dead node permanently lost.",
        discussion: """
            Tasks that are paused on the node or wait for it can then run elsewhere at \
            once. Fails while the node is alive or its lease has not expired. If the node \
            returns, it stops its containers before it accepts new tasks.
            """)

    @OptionGroup var common: CommonOptions
    @Argument(help: "Node name, ID or ID prefix.") var node: String

    func run() async throws {
        try await reporting {
            let path = try NodesCommand.path(of: node, "forget")
            try await Connection(common.node).ask(.POST, path)
        }
    }
}

/// `client nodes evict`: shuts a node's key out for good.
struct EvictCommand: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "evict", abstract: "Permanently ban a node from the cluster.",
        discussion: """
            The cluster rejects all messages from the node's key, and its join tokens become \
            invalid. The node cannot rejoin with that key.

            Its tasks run elsewhere once its lease expires, including tasks with '--on-partition \
            wait'. Turn the machine off first, or such a task may run twice until the node learns \
            of its eviction.

            Eviction needs a quorum of the lock's voters; the command waits until there is one. \
            Prints the names of the evicted nodes.
            """)

    @OptionGroup var common: CommonOptions
    @Flag(help: "Also evict every node that this node admitted, directly or indirectly.")
    var cascade = false
    @Argument(help: "Node name, ID or ID prefix.") var node: String

    func run() async throws {
        let evicted = try await reporting {
            let path = try NodesCommand.path(of: node, "evict")
            return try await Connection(common.node).ask(
                .POST, path, EvictRequest(cascade: cascade), as: EvictionView.self
            ).evicted
        }
        for name in evicted { Output.line(name) }
    }
}

extension NodesCommand {
    /// The path of what is to be done with a node.
    static func path(of node: String, _ verb: String) throws -> String {
        guard let escaped = node.addingPercentEncoding(withAllowedCharacters: .alphanumerics),
            !escaped.isEmpty
        else { throw InvalidInput("nodes \(verb): specify a node name or ID") }
        return "\(APIPaths.nodes)/\(escaped)/\(verb)"
    }
}

private func plain(_ number: Double) -> String {
    number == number.rounded() ? "\(Int(number))" : "\(number)"
}

/// A size in the largest unit that leaves a whole number, or one decimal.
func size(_ bytes: UInt64) -> String {
    for (unit, factor) in [("G", 1 << 30), ("M", 1 << 20), ("K", 1 << 10)] as [(String, UInt64)]
    where bytes >= factor {
        let (whole, rest) = bytes.quotientAndRemainder(dividingBy: factor)
        let tenths = rest * 10 / factor
        return tenths == 0 ? "\(whole)\(unit)" : "\(whole).\(tenths)\(unit)"
    }
    return "\(bytes)"
}

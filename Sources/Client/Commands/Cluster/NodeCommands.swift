import APIClient
import ArgumentParser
import Console
import ControlAPI
import Foundation
import Model

/// `client nodes`: lists and administers the cluster's members.
struct NodesCommand: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "nodes",
        abstract: "List, drain, resume, forget or evict nodes, or accept a GPU's loss.",
        subcommands: [
            NodesListCommand.self, NodesDrainCommand.self, NodesResumeCommand.self,
            NodesAcceptCommand.self, ForgetCommand.self, EvictCommand.self,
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

    @Flag(
        help:
            "List each GPU: its model, memory and use, its tasks and their parts, and other programs on it."
    )
    var gpus = false

    func run() async throws {
        let nodes = try await common.connection.nodes(
            withStores: list.isWide || list.output == .json, withGPUs: gpus
        ).sorted { ($0.name, $0.id) < ($1.name, $1.id) }
        try list.show(
            list.isWide || list.output == .json ? nodes : nodes.withoutReplaced, name: \.name
        ) {
            (gpus ? GPUText.table(of: $0) : Self.table($0, isWide: list.isWide)).lines
        }
    }

    static func table(_ nodes: [NodeView], isWide: Bool) -> Table {
        let hasResources = nodes.contains { $0.resources?.isEmpty == false }
        let hasReasons = nodes.contains { $0.drain?.reason != nil }
        let hasProblems = nodes.contains { $0.problems?.isEmpty == false }
        let current = nodes.filter(\.state.isMember)
        let hasVersions = !isWide && Set(current.map(\.version)).count > 1
        let hasArchitectures = current.compactMap(\.arch).contains {
            $0 != "\(Architecture.current)"
        }
        let hasStores = isWide && nodes.contains { $0.store != nil }
        var table = Table(
            header: ["NAME", "STATE", "ADDRESS", "LOCK", "TASKS", "LOAD", "CPUS", "MEMORY"]
                + (isWide ? ["ELIGIBLE", "INCARNATION", "VERSION", "LABELS", "ID", "EVICTED"] : [])
                + (hasResources ? ["RESOURCES"] : []) + (hasReasons ? ["REASON"] : [])
                + (hasVersions ? ["VERSION"] : []) + (hasProblems ? ["PROBLEMS"] : [])
                + (hasStores ? ["STORE", "UNFETCHED", "FREE"] : []))
        if hasArchitectures { table.rows[0].append("ARCH") }
        for node in nodes {
            var row = [
                node.name, state(of: node), node.address,
                node.leader ? "leader" : node.voter ? "voter" : "-", "\(node.running)",
                String(format: "%.0f %%", node.load * 100), Quantities.text(number: node.cpus),
                UsageText.short(node.memory),
            ]
            if isWide {
                row += [
                    node.eligible ? "yes" : "no", "\(node.incarnation)", node.version,
                    node.labels.isEmpty ? "-" : node.labels.joined(separator: ","), node.id,
                    node.evicted.map {
                        "\(ClockZone.local.text($0, showsMilliseconds: true)) at \(node.evictedBy ?? "?")"
                    } ?? "-",
                ]
            }
            if hasResources { row.append(text(node.resources ?? [:])) }
            if hasReasons { row.append(node.drain?.reason ?? "-") }
            if hasVersions { row.append(node.version) }
            if hasProblems { row.append(problems(of: node)) }
            if hasStores {
                let sizes = node.store.map { [$0.usedBytes, $0.unfetchedBytes, $0.freeBytes] }
                row += sizes?.map(UsageText.bytes) ?? ["-", "-", "-"]
            }
            if hasArchitectures { row.append(node.arch ?? "-") }
            table.rows.append(row)
        }
        return table
    }

    static func state(of node: NodeView) -> String {
        guard let drain = node.drain else { return node.state.name }
        return node.state == .alive ? drain.state.name : "\(node.state),\(drain.state)"
    }

    private static func problems(of node: NodeView) -> String {
        guard let problems = node.problems else { return node.state == .alive ? "unknown" : "-" }
        return problems.isEmpty ? "-" : problems.joined(separator: ",")
    }

    static func text(_ resources: [String: ResourceView]) -> String {
        guard !resources.isEmpty else { return "-" }
        return resources.sorted { $0.key < $1.key }
            .map { "\($0.key)=\($0.value.used)/\($0.value.total)" }.joined(separator: ",")
    }
}

/// `client nodes accept`: ends the warning about a node's missing GPUs.
struct NodesAcceptCommand: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "accept", abstract: "Accept that a node has fewer GPUs than before.",
        discussion: "'client health' then expects the GPUs that the node has now.")

    @OptionGroup var common: CommonOptions
    @Argument(help: .node) var node: String

    func run() async throws { try await common.connection.accept(node: node) }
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
    @Argument(help: .node) var node: String

    func run() async throws { try await common.connection.forget(node: node) }
}

/// `client nodes evict`: bans a node's key for good.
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
            Prints the names of the evicted nodes, and says which unfetched results are now lost or \
            have one copy.
            """)

    @OptionGroup var common: CommonOptions
    @Flag(help: "Also evict every node that this node admitted, directly or indirectly.")
    var cascade = false
    @Argument(help: .node) var node: String

    func run() async throws {
        Output.lines(try await common.connection.evict(node: node, cascade: cascade).evicted)
        for finding in try await common.connection.endangeredResults() {
            Output.notice("\(finding.message); see 'client list --unfetched --all'")
        }
    }
}

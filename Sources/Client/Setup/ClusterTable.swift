import Console
import ControlAPI
import Foundation

/// The table of hosts that `up` and `status` print.
struct ClusterTable {
    /// One host's row in the table, which is also its JSON representation.
    struct Row: Encodable {
        let host: String
        /// `up`, `unhealthy`, `stopped`, `absent` or `unknown`.
        let state: String
        let node: String?
        let build: String?
        let rootless: Bool?
        let cpus: Double?
        let gpus: UInt32?
        let enforced: [String]
        let service: String?
        let remedies: [String]
        let error: String?
    }

    let rows: [Row]
    /// For each row, the models of its GPUs.
    private let models: [String?]
    private let health: HealthView?
    private let unlisted: [String]

    /// Builds the table; `isWhole` means that the user expects these hosts to be the whole cluster.
    init(_ hosts: HostGroup, isWhole: Bool) {
        unlisted =
            isWhole && !hosts.haveFailed
            ? ClusterPlan.otherMembers(than: hosts.compactMap(\.report)) : []
        let dead = hosts.compactMap(\.report).filter(\.hasQuorum).flatMap(\.members)
            .filter { $0.state == .dead }.map(\.id)
        rows = hosts.map { session in
            let (report, node) = (session.report, session.report?.node)
            let member = report?.cluster == nil ? nil : report
            let drain =
                node.flatMap { node in
                    node.drain.map {
                        ["\($0.state): it takes no tasks until 'client nodes resume \(node.name)'"]
                    }
                } ?? []
            return Row(
                host: "\(session.host)", state: Self.word(for: session.state, dead: dead),
                node: node?.name,
                build: member?.build?.description,
                rootless: member == nil ? nil : session.isRoot == false, cpus: node?.cpus,
                gpus: node.map { $0.resources?["gpu"]?.total ?? 0 },
                enforced: member?.enforced ?? [],
                service: member?.service, remedies: (member?.remedies ?? []) + drain,
                error: session.failure ?? report?.obstacle
                    ?? member.flatMap { Self.ailment($0, dead: dead) })
        }
        models = hosts.map { GPUText.summary($0.report?.node?.gpus ?? []) }
        let views = hosts.compactMap { $0.report?.health }
        health = views.first { !$0.healthy } ?? views.first
    }

    var isAllUp: Bool { rows.allSatisfy { $0.state == "up" && $0.error == nil } }

    var lines: [String] {
        var table = Table(header: [
            "HOST", "STATE", "BUILD", "RUNS AS", "CORES", "GPUS", "ENFORCED", "AT BOOT",
        ])
        for (row, models) in zip(rows, models) {
            let limits = row.enforced.isEmpty ? "no limits" : row.enforced.joined(separator: ",")
            let cells: [String?] = [
                row.host, row.state, row.build, row.rootless.map { $0 ? "rootless" : "root" },
                row.cpus.map { String(format: "%g", $0) }, models ?? row.gpus.map { "\($0)" },
                row.node == nil || row.error != nil && row.enforced.isEmpty ? nil : limits,
                row.service,
            ]
            table.rows.append(cells.map { $0 ?? "-" })
        }
        let findings = (health?.findings ?? [])
            .filter { $0.severity == "failure" || $0.code.hasPrefix("mixed_") }
            .map { "cluster: \($0.message)" + ($0.remedy.map { "; \($0)" } ?? "") }
        let errors = grouped { $0.error.map { [$0] } ?? [] }.map { "FAILED \($0)" }
        let rest =
            unlisted.isEmpty
            ? []
            : [
                "cluster: it also has \(unlisted.joined(separator: ", ")); to include their hosts, name them in 'up'"
            ]
        let names = Dictionary(grouping: rows.compactMap(\.node)) { $0 }
        let duplicates = grouped { row in
            guard let name = row.node, names[name]?.count != 1 else { return [] }
            return ["each node is called \(name); rename them with 'up HOST --set name=NAME'"]
        }
        let parts = [table.lines, grouped(\.remedies) + duplicates, rest + findings + errors].filter
        {
            !$0.isEmpty
        }
        return Array(parts.joined(separator: [""]))
    }

    /// One line for each distinct message in the rows, prefixed by the hosts that it applies to.
    private func grouped(_ texts: (Row) -> [String]) -> [String] {
        var seen: Set<String> = []
        return rows.flatMap(texts).filter { seen.insert($0).inserted }.map { text in
            let hosts = rows.filter { texts($0).contains(text) }.map(\.host)
            let isAll = hosts.count == rows.count && hosts.count > 1
            return "\(isAll ? "all hosts" : hosts.joined(separator: ", ")): \(text)"
        }
    }

    private static func word(for state: HostState, dead: [String]) -> String {
        switch state {
        case .unknown: return "unknown"
        case .unfit: return "absent"
        case .inspected(let report):
            guard report.cluster != nil else { return "absent" }
            guard report.isRunning else { return "stopped" }
            return ailment(report, dead: dead) == nil ? "up" : "unhealthy"
        }
    }

    /// Why a host's running node is unhealthy; `nil` if it is healthy.
    private static func ailment(_ report: HostReport, dead: [String]) -> String? {
        guard report.isRunning else { return nil }
        guard let node = report.node else { return "its daemon does not answer" }
        guard node.state != .evicted else {
            return "it was evicted; run 'down --delete-data' for this host, and then 'up'"
        }
        if dead.contains(node.id) { return "other nodes do not reach it at \(node.address)" }
        guard report.hasQuorum else { return "it does not reach a majority of the voters" }
        return node.problems?.first.map { "it reports \($0); see 'client health'" }
    }
}

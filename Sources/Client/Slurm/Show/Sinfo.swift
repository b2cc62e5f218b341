import APIClient
import Console
import ControlAPI
import JobRuntime
import Model

/// `sinfo`: lists partitions and their nodes.
struct Sinfo: SlurmProgram {
    /// The nodes of a partition that look the same in the chosen columns.
    private struct Row {
        let partition: String
        var nodes: [NodeView]

        var first: NodeView { nodes[0] }
        var names: String { SlurmText.hostList(nodes.map(\.name)) }

        /// Nodes: allocated, idle, out of service, and total.
        var counts: [Int] {
            let working = nodes.filter(\.isInService)
            let busy = working.count { $0.running > 0 }
            return [busy, working.count - busy, nodes.count - working.count, nodes.count]
        }

        /// CPUs: allocated, idle, out of service, and total.
        var cpuCounts: [Int] {
            let total = nodes.reduce(0) { $0 + $1.wholeCPUs }
            let busy = nodes.reduce(0) { $0 + $1.allocatedCPUs }
            let idle = nodes.filter(\.isInService).reduce(0) {
                $0 + $1.wholeCPUs - $1.allocatedCPUs
            }
            return [busy, idle, total - busy - idle, total]
        }
    }

    static let options =
        SlurmOption.list(
            """
            all,a exact,e Format,O= format,o= list-reasons,R long,l Node,N nodes,n= noheader,h partition,p=
            states,t= summarize,s
            """) + SlurmOption.list("clusters,M= local sort,S=", .harmless)

    /// The letters of the columns that aggregate nodes; rows are grouped by all other columns.
    private static let sums = "NDAFC"

    private static let fields: [SlurmField<Row>] = [
        .init("P", "Partition", "PARTITION") {
            $0.partition + ($0.partition == Partition.defaultName ? "*" : "")
        },
        .init("R", "PartitionName", "PARTITION") { $0.partition },
        .init("a", "Available", "AVAIL") { _ in "up" },
        .init("l", "Time", "TIMELIMIT") { _ in "infinite" },
        .init("L", "DefaultTime", "DEFAULTTIME") { _ in "n/a" },
        .init("s", "Size", "JOB_SIZE") { _ in "1" },
        .init("r", "Root", "ROOT") { _ in "no" },
        .init("h", "OverSubscribe", "OVERSUBSCRIBE") { _ in "NO" },
        .init("g", "Groups", "GROUPS") { _ in "all" },
        .init("p", "PriorityTier", "PRIO_TIER") { _ in "1" },
        .init("I", "PriorityJobFactor", "PRIO_JOB_FACTOR") { _ in "1" },
        .init("M", "PreemptMode", "PREEMPT_MODE") { _ in "OFF" },
        .init("B", "MaxCPUsPerNode", "MAX_CPUS_PER_NODE") { _ in "UNLIMITED" },
        .init("S", "AllocNodes", "ALLOCNODES") { _ in "all" },
        .init("D", "Nodes", "NODES") { "\($0.nodes.count)" },
        .init("A", "NodeAI", "NODES(A/I)") { slashed($0.counts.prefix(2)) },
        .init("F", "NodeAIOT", "NODES(A/I/O/T)") { slashed($0.counts) },
        .init("C", "CPUsState", "CPUS(A/I/O/T)") { slashed($0.cpuCounts) },
        .init("t", "StateCompact", "STATE") { $0.first.slurmState.short },
        .init("T", "StateLong", "STATE") { $0.first.slurmState.long },
        .init("N", "NodeList", "NODELIST") { $0.names },
        .init("n", "NodeHost", "HOSTNAMES") { $0.names },
        .init("c", "CPUs", "CPUS") { "\($0.first.wholeCPUs)" },
        .init("z", "SocketCoreThread", "S:C:T") { "\($0.first.wholeCPUs):1:1" },
        .init("X", "Sockets", "SOCKETS") { "\($0.first.wholeCPUs)" },
        .init("Y", "Cores", "CORES") { _ in "1" },
        .init("Z", "Threads", "THREADS") { _ in "1" },
        .init("m", "Memory", "MEMORY") { "\($0.first.mebibytes)" },
        .init("e", "FreeMem", "FREE_MEM") { "\($0.first.mebibytes - $0.first.allocatedMebibytes)" },
        .init("d", "Disk", "TMP_DISK") { _ in "0" },
        .init("w", "Weight", "WEIGHT") { _ in "1" },
        .init("G", "Gres", "GRES") { $0.first.gres },
        .init("f", "Features", "AVAIL_FEATURES") { $0.first.features },
        .init("b", "Features_Act", "ACTIVE_FEATURES") { $0.first.features },
        .init("E", "Reason", "REASON") { $0.first.outage ?? "none" },
    ]

    private let arguments: SlurmArguments

    init(_ arguments: SlurmArguments) throws {
        try arguments.expectNoOperands()
        self.arguments = arguments
    }

    func run() async throws {
        arguments.warn(as: .sinfo)
        let nodes = try await Connection(nil).computeNodes()
        let names = try SlurmText.hosts(arguments["nodes"] ?? "")
        let states = arguments.list("states").map { $0.lowercased() }
        let shown = nodes.filter { node in
            (names.isEmpty || names.contains(node.name))
                && (states.isEmpty
                    || states.contains {
                        [node.slurmState.short, node.slurmState.long].contains($0)
                    })
                && (!arguments.has("list-reasons") || !node.isInService)
        }
        let wanted = arguments.list("partition").map { Partition($0, among: shown) }
        let partitions = wanted.isEmpty ? Partition.all(among: shown) : wanted
        let format = try SlurmFormat(arguments, usual: usual(partitions), Self.fields)
        let keys = format.fields.filter { !Self.sums.contains($0.letter) }
        var rows: [Row] = []
        var places: [[String]: Int] = [:]
        for row in partitions.flatMap({ part in
            part.nodes.map { Row(partition: part.name, nodes: [$0]) }
        }) {
            let key = keys.map { $0.value(row) }
            if !arguments.has("Node"), let place = places[key] {
                if !rows[place].nodes.contains(row.first) { rows[place].nodes.append(row.first) }
            } else {
                places[key] = rows.count
                rows.append(row)
            }
        }
        if arguments.has("Node") { rows.sort { $0.first.name < $1.first.name } }
        let hasHeader = !arguments.has("noheader")
        if hasHeader, arguments.has("long") { Output.line(SlurmFormat<Row>.dateLine) }
        format.write(rows, hasHeader: hasHeader)
    }

    private func usual(_ partitions: [Partition]) -> String {
        let width = partitions.reduce(9) { max($0, $1.name.count) }
        let isLong = arguments.has("long")
        if arguments.has("list-reasons") { return "%20E %N" }
        if arguments.has("summarize") { return "%\(width)P %.5a %.10l %.16F %N" }
        guard arguments.has("Node") else {
            let middle = isLong ? "%.10s %.4r %.8h %.10g %.6D %.11T" : "%.6D %.6t"
            return "%\(width)P %.5a %.10l \(middle) %N"
        }
        let names = partitions.flatMap(\.nodes).reduce(9) { max($0, $1.name.count) }
        return "%\(names)N %.6D %.\(width)P "
            + (isLong ? "%.11T %4c %.8z %.6m %.8d %.6w %.8f %20E" : "%6t")
    }

    private static func slashed(_ counts: some Sequence<Int>) -> String {
        counts.map(String.init).joined(separator: "/")
    }
}

extension NodeView {
    var isInService: Bool { state.isUp && drain == nil }
    var allocatedCPUs: Int { min(wholeCPUs, Int((reserved?.cpus ?? 0).rounded(.up))) }
    var allocatedMebibytes: Int { min(mebibytes, Int((reserved?.memory ?? 0) >> 20)) }
    /// Why the node is out of service.
    var outage: String? { state.isUp ? drain.map { $0.reason ?? $0.state.name } : "Not responding" }

    var slurmState: (short: String, long: String) {
        guard state.isUp else { return ("down", "down") }
        if let drain { return (drain.state == .drained ? "drain" : "drng", drain.state.name) }
        guard running > 0 else { return ("idle", "idle") }
        return allocatedCPUs < wholeCPUs ? ("mix", "mixed") : ("alloc", "allocated")
    }

    var gres: String {
        Self.listed((resources ?? [:]).map { "\($0.key):\($0.value.total)" }.sorted())
    }
    var features: String {
        let foreign = [arch].compactMap { $0 }.filter { $0 != "\(Architecture.current)" }
        return Self.listed((values(of: Self.featureKey) + foreign).distinct)
    }

    private static func listed(_ items: [String]) -> String {
        items.isEmpty ? "(null)" : items.joined(separator: ",")
    }
}

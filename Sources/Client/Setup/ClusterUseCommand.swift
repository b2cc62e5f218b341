import APIClient
import ArgumentParser
import Console
import ControlAPI

/// `client cluster use`: saves the hosts of a cluster that someone else has set up.
struct ClusterUseCommand: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "use", abstract: "Use a colleague's cluster from this machine.",
        discussion: """
            Asks one host for the cluster's nodes, and saves those that let you in through ssh. \
            Your commands then go on when a node fails. Run it again when the cluster has grown.
            """)

    @Argument(help: ArgumentHelp("Any of the hosts, as [USER@]HOST[:PORT].", valueName: "host"))
    var host: String

    func run() async throws {
        var spec = ClusterSpec()
        try spec.add(hosts: [host])
        let first = spec.hosts[0]
        let connection = try Connection(first.node)
        let members = try await connection.nodes().filter(\.state.isMember)
        let entry = try await connection.health().node
        let found = find(members.filter { $0.name != entry }, beside: first)
        let saved = SavedCluster()
        let nodes = ([first] + found).map(\.node)
        let dropped = try saved.read().filter { !nodes.contains($0) }.joined(separator: ", ")
        try saved.write(nodes)
        Output.line(
            "saved \(([first] + found).map(\.description).joined(separator: ", ")) in \(saved.file)"
                + (dropped.isEmpty ? "" : ", without \(dropped)") + "; try: client run echo hello")
        await SavedCluster.warnIfHidden(first, node: members.first { $0.name == entry }?.id)
    }

    /// The ssh hosts through which the user reaches these nodes; says why the others are left out.
    private func find(_ nodes: [NodeView], beside first: SSHHost) -> [SSHHost] {
        let logins = HostLogins()
        var (found, causes) = ([String: SSHHost](), [String: String]())
        var open = nodes.map { (node: $0, names: Self.names(of: $0, beside: first)) }
        // A node that is down cannot be tried, and will be needed later.
        for (node, names) in open where node.state == .dead { found[node.id] = names.first }
        while case let due = open.filter({ found[$0.node.id] == nil && !$0.names.isEmpty }),
            !due.isEmpty
        {
            let sessions = due.map { HostSession($0.names[0]) }
            logins.connect(sessions)
            sessions.each { try Self.checkNode(of: $0) }
            open = zip(due, sessions).compactMap { candidate, session in
                let (node, seen) = (candidate.node, session.report?.nodeID)
                if session.failure == nil, seen ?? node.id == node.id {
                    found[node.id] = session.host
                }
                let cause =
                    session.facts == nil
                    ? "'ssh \(session.host.node)' does not log you in"
                    : session.failure ?? "the host of that name has another node"
                if causes[node.id] == nil || session.facts != nil { causes[node.id] = cause }
                // Another address of the same host would give the same answer.
                let isSettled = session.facts != nil && session.report == nil
                return isSettled ? nil : (node, Array(candidate.names.dropFirst()))
            }
        }
        for node in nodes where found[node.id] == nil {
            Output.notice(
                "left out \(node.name), where your tasks can still run: "
                    + (causes[node.id] ?? "it has no host name"))
        }
        return nodes.compactMap { found[$0.id] }
    }

    private static func checkNode(of session: HostSession) throws {
        guard session.facts?.hasRootNode == true || session.facts?.hasOwnNode == true else {
            throw ClientFailure("its node is rootless, so only its owner enters there")
        }
        if session.facts?.hasOwnNode == false { _ = try session.observe() }
    }

    /// What ssh may call a node's host: its name in the first host's domain, its name, or its address.
    private static func names(of node: NodeView, beside first: SSHHost) -> [SSHHost] {
        let domain = first.host.drop { $0 != "." }
        let isQualified = domain.contains(where: \.isLetter) && !node.name.contains(".")
        let address = node.address[..<(node.address.lastIndex(of: ":") ?? node.address.endIndex)]
        let names =
            (isQualified ? [node.name + domain] : [])
            + [node.name, address.filter { !"[]".contains($0) }]
        return names.compactMap(first.sibling)
    }
}

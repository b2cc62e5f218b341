import Console
import ControlAPI

/// What is known about a host.
enum HostState {
    case inspected(HostReport)
    /// The host answered and has no node, but cannot run one.
    case unfit(String)
    /// Not inspected; the host may have a node.
    case unknown(String)

    var report: HostReport? { if case .inspected(let report) = self { report } else { nil } }
}

/// What `client cluster up` does to each host; a pure function of the hosts' reports.
struct ClusterPlan {
    enum Step: Equatable {
        case keep
        /// Start a node that belongs to the cluster but is stopped.
        case start
        /// Restart a running node to change its build, service or options.
        case restart
        /// Stop a running node together with the others, and then start it with the new build.
        case leap
        case bootstrap
        case join
        case skip(String)
    }

    typealias Host = (name: String, state: HostState)

    /// The step planned for each host, in the order of the hosts.
    let steps: [Step]
    let build: BuildStamp

    /// Plans what to do on each of `hosts`.
    ///
    /// `others` are the saved cluster's remaining hosts, which are not changed. `isSeparate` asks
    /// for a new cluster even if nodes run on hosts that the user did not list.
    init(_ hosts: [Host], others: [Host] = [], build: BuildStamp, isSeparate: Bool = false) throws {
        let members = (hosts + others).filter { $0.state.report?.cluster != nil }
        try Self.check(members, build)
        var steps = hosts.map { Self.step(for: $0.state) }
        for index in try Self.leapers(among: hosts, others, to: build) { steps[index] = .leap }
        if members.isEmpty, let first = steps.firstIndex(of: .join) {
            try Self.checkBootstrap(hosts, others, isSeparate: isSeparate)
            steps[first] = .bootstrap
        }
        (self.steps, self.build) = (steps, build)
    }

    var skipsHosts: Bool { steps.contains { if case .skip = $0 { true } else { false } } }

    /// Whether the running nodes see each other and a leader, and have no problem.
    static func haveMet(_ reports: [HostReport]) -> Bool {
        let running = reports.filter { $0.node != nil }
        return running.allSatisfy { report in
            let alive = Set(report.members.filter { $0.state == .alive }.map(\.id))
            return report.members.contains(where: \.leader)
                && alive.isSuperset(of: running.compactMap(\.nodeID))
                && report.hasQuorum
                && NodeView.machineProblems.isSuperset(of: report.node?.problems ?? [])
        }
    }

    /// The names of the cluster's nodes, by default live ones, on none of the hosts in `reports`.
    static func otherMembers(
        than reports: [HostReport], where counts: (NodeState) -> Bool = { $0 == .alive }
    ) -> [String] {
        let own = Set(reports.compactMap(\.nodeID))
        let others = reports.flatMap(\.members).filter {
            counts($0.state) && !own.contains($0.id)
        }
        return Set(others.map(\.name)).sorted()
    }

    /// Whether a stopping node must hand over its work and vote, because other members remain.
    ///
    /// `silentCount` is the number of further hosts to stop whose node IDs are unknown.
    static func leaves(_ report: HostReport, among going: [HostReport], silentCount: Int = 0)
        -> Bool
    {
        let rest = report.members.filter { member in
            ![.left, .evicted].contains(member.state) && !going.contains { $0.nodeID == member.id }
        }
        return report.node?.state != .evicted && rest.count > silentCount
            && rest.contains { $0.state != .dead }
    }

    /// Describes a planned step for the user; `own` is the build for the host's architecture.
    func describe(_ step: Step, _ report: HostReport?, to own: BuildStamp? = nil) -> String {
        var parts: [String]
        switch step {
        case .skip(let cause): return "skip: \(cause)"
        case .keep: return "no change"
        case .bootstrap: parts = ["start a new cluster"]
        case .join: parts = ["join"]
        case .start, .restart, .leap:
            parts = [report?.isManaged == false ? "adopt" : step == .restart ? "restart" : "start"]
            if step == .leap { parts.insert("stop", at: 0) }
            if report?.build != own ?? build {
                parts.append("upgrade" + (report?.build.map { " from \($0)" } ?? ""))
            }
        }
        for (option, values) in (report?.changes ?? [:]).sorted(by: { $0.key < $1.key }) {
            let value = values.joined(separator: ",")
            parts.append(values.isEmpty ? "unset \(option)" : "\(option)=\(value)")
        }
        return parts.joined(separator: "; ")
    }

    private static func step(for state: HostState) -> Step {
        switch state {
        case .unfit(let cause), .unknown(let cause): return .skip(cause)
        case .inspected(let report):
            if let obstacle = report.obstacle { return .skip(obstacle) }
            guard report.cluster != nil else { return .join }
            guard report.node != nil else { return .start }
            return report.isCurrent && report.changes.isEmpty ? .keep : .restart
        }
    }

    /// The indices of the hosts whose nodes must all stop before one starts with `build`.
    ///
    /// That is so while a node runs that is more than one release behind, since the two cannot talk.
    ///
    /// - Throws: If a node would go on that must stop too.
    private static func leapers(among hosts: [Host], _ others: [Host], to build: BuildStamp) throws
        -> [Int]
    {
        // Data without a build's mark is of a release before 0.4.0.
        func lag(_ report: HostReport) -> Int { report.build?.releases(before: build) ?? .max }
        func lag(of node: NodeView) -> Int {
            BuildStamp(version: node.version).releases(before: build)
        }
        let reports = (hosts + others).compactMap(\.state.report).filter { $0.cluster != nil }
        let behind = reports.filter { $0.isRunning && lag($0) > 0 }
        let unseen = behind.flatMap(\.members).filter { node in
            [.alive, .suspect].contains(node.state) && !reports.contains { $0.nodeID == node.id }
        }
        guard (behind.map(lag) + unseen.map(lag(of:))).contains(where: { $0 > 1 }) else {
            return []
        }
        let leapers = hosts.indices.filter { index in
            guard let report = hosts[index].state.report, report.obstacle == nil else {
                return false
            }
            return behind.contains { $0.nodeID == report.nodeID }
        }
        // Once a node runs the new release, the older ones have lost the cluster and may follow singly.
        guard !reports.contains(where: { $0.isRunning && lag($0) <= 0 }) else { return leapers }
        let stopped = leapers.map { hosts[$0].state.report?.nodeID }
        let spared = (hosts + others).filter { host in
            behind.contains {
                $0.nodeID == host.state.report?.nodeID && !stopped.contains($0.nodeID)
            }
        }
        let names = spared.map { host in
            host.state.report?.obstacle.map { "\(host.name) (\($0))" } ?? host.name
        }
        let rest = names + Set(unseen.map(\.name)).sorted()
        guard !rest.isEmpty else { return leapers }
        var causes = ""
        for case (let name, .unknown(let cause)) in hosts { causes += "; \(name): \(cause)" }
        throw ClientFailure(
            "the cluster is more than one release behind \(build), so all its nodes must stop first, "
                + "and this run cannot upgrade \(rest.joined(separator: ", ")); name all hosts in "
                + "one 'client cluster up', and repair those that fail or stop their daemons\(causes)"
        )
    }

    private static func check(_ members: [Host], _ build: BuildStamp) throws {
        for (index, (name, state)) in members.enumerated() {
            if let newest = state.report?.build, build.isOlder(than: newest) {
                throw ClientFailure(
                    "\(name) has the build \(newest), which is newer than this client's \(build); "
                        + "install that build here, or a later one")
            }
            guard state.report?.cluster == members[0].state.report?.cluster else {
                throw ClientFailure(
                    "\(members[0].name) and \(name) belong to different clusters; leave one out, or "
                        + "empty it with 'client cluster down --delete-data HOST'")
            }
            for other in members[..<index] where other.state.report?.nodeID == state.report?.nodeID
            {
                throw ClientFailure(
                    "\(other.name) and \(name) have the same node; give each its own data-dir")
            }
        }
    }

    private static func checkBootstrap(_ hosts: [Host], _ others: [Host], isSeparate: Bool) throws {
        for case (let name, .unknown(let cause)) in hosts {
            throw ClientFailure(
                "no new cluster is started while \(name) may hold one (\(cause)); repair that, or "
                    + "leave the host out")
        }
        for case (let name, .unknown(let cause)) in others {
            throw ClientFailure(
                "\(name) of your saved cluster cannot be asked (\(cause)); repair that, or add --new "
                    + "for a separate cluster")
        }
        let own = hosts.compactMap { $0.state.report?.hostName }
        for case (let name, .inspected(let report)) in hosts where !isSeparate {
            guard let other = report.otherNodes.first(where: { !own.contains($0) }) else {
                continue
            }
            throw ClientFailure(
                "\(name) sees the node of \(other); to use its cluster, name that host too or set "
                    + "data-dir, and for a separate cluster add --new")
        }
    }
}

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
        case .start, .restart:
            parts = [report?.isManaged == false ? "adopt" : step == .start ? "start" : "restart"]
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

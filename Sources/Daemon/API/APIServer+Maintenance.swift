import Cluster
import ControlAPI
import Hummingbird
import Model

/// Draining and resuming nodes, and the cluster's health.
extension APIServer {
    /// How often, and how long apart, an answer looks whether gossip has brought the same news.
    private static let gossipLooksMax = 80
    private static let gossipLookInterval: Duration = .milliseconds(25)

    static let maintenanceRoutes = [
        APIRoute(.get, APIPaths.clusterHealth, .everyRole) { server, _, _ in
            let health = try await server.driver.read { ClusterHealth(of: $0, at: NodeDriver.now) }
            return try server.json(HealthView(health))
        },
        APIRoute(.get, APIPaths.nodes + "/{id}/drain", .everyRole) { server, _, id in
            try await server.drain(.status, id)
        },
        APIRoute(.post, APIPaths.nodes + "/{id}/drain", .admin) { server, request, id in
            let body = try await server.decode(request, orEmpty: DrainRequest())
            // The core refuses what is out of range; the conversion must only not overflow.
            let deadline = body.deadlineSeconds.map { Duration.seconds(min(max($0, -1), 1e9)) }
            return try await server.drain(
                .start(deadline: deadline, isForced: body.force ?? false, reason: body.reason), id)
        },
        APIRoute(.post, APIPaths.nodes + "/{id}/resume", .admin) { server, _, id in
            try await server.drain(.resume, id)
        },
    ]

    private func drain(_ command: DrainCommand, _ wanted: String) async throws -> Response {
        let target = try await node(wanted)
        guard case .drain(let report) = try await ask(.drain(target.id, command)) else {
            throw Refusal(.unavailable, "node \(target.name) sent no drain report; try again")
        }
        // The list of nodes that the client asks for next should agree with this answer.
        for _ in 0..<APIServer.gossipLooksMax {
            let known = try await driver.read { [id = target.id] node in
                node.nodes(at: NodeDriver.now).first { $0.id == id }?.drain
            }
            if known?.isComplete == report.drain?.isComplete { break }
            if known?.isComplete == true, report.drain != nil { break }
            try await Task.sleep(for: APIServer.gossipLookInterval)
        }
        var view = DrainStatusView(report, of: target.name)
        if report.drain?.isComplete == true {
            let nodes = try await driver.read { $0.nodes(at: NodeDriver.now) }
            view.warnings = APIServer.warnings(ofStopping: target, report, among: nodes)
        }
        return try json(view)
    }

    /// What it would still cost to switch a drained node off.
    static func warnings(
        ofStopping target: NodeStatus, _ report: DrainReport, among nodes: [NodeStatus]
    ) -> [String] {
        var warnings: [String] = []
        let others = nodes.filter { $0.id != target.id && [.alive, .suspect].contains($0.state) }
        let voterCount = nodes.count(where: \.isVoter)
        if target.isVoter, target.state != .dead, !others.isEmpty,
            others.count(where: \.isVoter) <= voterCount / 2
        {
            warnings.append(
                "the lock has no quorum without node \(target.name): while it is down no task "
                    + "starts, and running tasks stop when their node's lease ends; see 'client health'"
            )
        }
        if report.uncopiedCount > 0 {
            warnings.append(
                "no other node has taken \(report.uncopiedCount) of the inputs, outputs and logs "
                    + "on node \(target.name); they can't be read while it is down")
        }
        return warnings
    }
}

extension DrainView {
    init(_ drain: NodeDrain) {
        self.init(
            state: drain.stateName, reason: drain.reason.isEmpty ? nil : drain.reason,
            since: drain.since.map(Quantities.text), deadline: drain.deadline.map(Quantities.text),
            force: drain.isForced)
    }
}

extension DrainStatusView {
    init(_ report: DrainReport, of name: String) {
        let drain = report.drain.map(DrainView.init)
        self.init(node: name, state: drain?.state ?? "active")
        (reason, since, deadline) = (drain?.reason, drain?.since, drain?.deadline)
        secondsLeft = report.timeLeft.map { ($0.seconds * 1_000).rounded(.up) / 1_000 }
        running = report.runningCount
        unmovable = report.unmovable.map { "\($0)" }
        waitingFor = report.step.map {
            switch $0 {
            case .tasks: "tasks"
            case .results: "results"
            case .quorum: "quorum"
            case .files: "files"
            case .taskTable: "task_table"
            case .leadership: "leadership"
            case .gossip: "gossip"
            }
        }
    }
}

extension HealthView {
    init(_ health: ClusterHealth) {
        self.init(
            healthy: health.isHealthy, canStartWork: health.canStartWork, summary: health.summary,
            tolerance: health.tolerance, node: health.nodeName)
        (nodes, alive, accepting) = (health.nodeCount, health.aliveCount, health.acceptingCount)
        (voters, reachableVoters) = (health.voterCount, health.reachableVoterCount)
        (quorumMargin, unconfirmed) = (health.quorumMargin, health.unconfirmedCount)
        findings = health.findings.map {
            HealthFindingView(
                isFailure: $0.isFailure, code: $0.code.rawValue, message: $0.message,
                remedy: $0.remedy, nodes: $0.nodes)
        }
    }
}

import Cluster
import ControlAPI
import Hummingbird
import Model

/// Serves cluster health, usage, join tokens, key rotation, lock recovery and leaving.
struct ClusterController: Sendable {
    private let driver: NodeDriver
    private let scanner: TableScanner

    init(_ driver: NodeDriver, _ scanner: TableScanner) {
        (self.driver, self.scanner) = (driver, scanner)
    }

    func health(_ context: APIContext) async throws -> Response {
        var view = HealthView(try await driver.read { $0.health(at: NodeDriver.now) })
        if try context.query.flag("results") {
            let census = try await driver.countResults(scanner)
            view.findings += census.findings.map(HealthFindingView.init)
        }
        return try .json(view)
    }

    /// What the caller may do, and what this node offers its tasks.
    func access(_ context: APIContext) async throws -> Response {
        var view = AccessView(context.caller)
        let offer = try await driver.read {
            ($0.configuration.labels, $0.configuration.allowsHostNetwork)
        }
        view.sharedDirs = SharedFolder.paths(in: offer.0).filter {
            context.caller.task?.shares($0) ?? true
        }
        (view.hostNetwork, view.withClient) = (offer.1, true)
        return try .json(view)
    }

    func tokens(_: APIContext) async throws -> Response {
        try .json(try await driver.read { $0.tokens(at: NodeDriver.now) }.map(TokenStatusView.init))
    }

    func issueToken(_ context: APIContext) async throws -> Response {
        let wish: TokenRequest = try await context.decode()
        let lifetime = Duration.seconds(min(max(wish.lifetimeSeconds, 0), 1 << 40))
        let uses = wish.uses.map { UInt32(clamping: $0) }
        let issue = NodeRequest.issueToken(lifetime: lifetime, usesMax: uses)
        guard case .token(let token, let name) = try await driver.ask(issue, audit: context.audit)
        else { throw Refusal(.unavailable, "the node did not create a token; try again") }
        return try .json(TokenView(token: token, name: name))
    }

    func revokeToken(_ context: APIContext) async throws -> Response {
        try await driver.ask(.revokeToken(context.id), audit: context.audit)
        return .accepted
    }

    func leave(_ context: APIContext) async throws -> Response {
        try await driver.ask(.leave, audit: context.audit)
        return .accepted
    }

    func rotateKey(_ context: APIContext) async throws -> Response {
        try await driver.ask(.rotateKey(try await driver.nextKey()), audit: context.audit)
        return .accepted
    }

    func recoverLock(_ context: APIContext) async throws -> Response {
        try await driver.ask(.recoverLock, audit: context.audit)
        let view = try await driver.read { node in
            let now = NodeDriver.now
            return RecoveryView(
                generation: node.lockCommitted.generation,
                secondsLeft: node.waits(at: now).lockWait?.timeLeft?.secondsRoundedUp,
                deadNodes: node.nodes(at: now).filter { $0.state == .dead }.map(\.name).sorted())
        }
        return try .json(view, status: .accepted)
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
        findings = health.findings.map(HealthFindingView.init)
    }
}

extension HealthFindingView {
    fileprivate init(_ finding: ClusterHealth.Finding) {
        self.init(
            isFailure: finding.isFailure, code: finding.code.rawValue, message: finding.message,
            remedy: finding.remedy, nodes: finding.nodes, option: finding.option,
            tasks: finding.tasks)
    }
}

extension SubmitterUsage {
    /// What the API shows of a submitter's totals.
    init(_ submitter: String?, _ totals: UsageTotals) {
        self.init(submitter: submitter)
        func hours(_ seconds: Double) -> Double { (seconds / 3_600 * 1e6).rounded() / 1e6 }
        for state in TaskState.allCases { tasks[state.rawValue] = totals.counts[state] ?? 0 }
        coreHours = hours(totals.coreSeconds)
        reservedCoreHours = hours(totals.reservedCoreSeconds)
        cpuHours = hours(totals.cpuSeconds)
        memoryGiBHours = hours(totals.byteSeconds / 0x1p30)
        reservedMemoryGiBHours = hours(totals.reservedByteSeconds / 0x1p30)
        resourceHours = totals.resourceSeconds.mapValues(hours)
        gpuHours = resourceHours.removeValue(forKey: ResourceCounts.gpu) ?? 0
        (estimatedAttempts, missingAttempts) = (totals.estimatedAttempts, totals.missingAttempts)
    }
}

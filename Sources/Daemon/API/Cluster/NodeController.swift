import Cluster
import ControlAPI
import Hummingbird
import Model

/// The members of the cluster: listing, removing, draining and resuming them.
struct NodeController: Sendable {
    private let driver: NodeDriver

    /// The shortest accepted prefix of a node ID.
    private static let nodePrefixSizeMin = 4
    /// The most times the API polls gossip for a node's new drain state before it replies.
    private static let gossipLooksMax = 80
    private static let gossipLookInterval: Duration = .milliseconds(25)

    init(_ driver: NodeDriver) {
        self.driver = driver
    }

    func list(_ context: APIContext) async throws -> Response {
        var stores: [NodeID: StoreUse] = [:]
        if try context.query.flag("stores"),
            case .stores(let found) = try await driver.request(.stores)
        {
            stores = found
        }
        let gpus = try context.query.flag("gpus") ? await driver.gpus() : [:]
        return try .json(
            try await nodes().map { node in
                var view = NodeView(node)
                view.gpus = gpus[node.id]
                view.store = stores[node.id].map {
                    StoreView(
                        usedBytes: $0.usedBytes, unfetchedBytes: $0.unfetchedBytes,
                        budgetBytes: $0.budgetBytes, freeBytes: $0.freeBytes)
                }
                return view
            })
    }

    func forget(_ context: APIContext) async throws -> Response {
        try await driver.ask(.forget(try await node(context.id).id), audit: context.audit)
        return .accepted
    }

    func evict(_ context: APIContext) async throws -> Response {
        let wish: EvictRequest = try await context.decode()
        let node = try await node(context.id)
        let evict = NodeRequest.evict(node.id, isCascading: wish.cascade)
        guard case .evicted(let evicted) = try await driver.ask(evict, audit: context.audit)
        else { throw Refusal(.unavailable, "no node was evicted; try again") }
        let nodes = try await nodes()
        let others = evicted.filter { $0 != node.id }.map { other in
            nodes.first { $0.id == other }?.name ?? "\(other)"
        }
        return try .json(EvictionView(evicted: [node.name] + others.sorted()))
    }

    /// Accepts that a node has fewer GPUs than before, and waits until it has said so.
    func accept(_ context: APIContext) async throws -> Response {
        let target = try await node(context.id, prefersMember: true)
        func lacksGPUs() async throws -> Bool {
            try await nodes().contains {
                $0.id == target.id && $0.faults.contains { $0.kind == .gpuGone }
            }
        }
        guard try await lacksGPUs() else {
            throw Refusal(
                .conflict, "node \(target.name) reports no missing GPU; see 'client health'")
        }
        try await driver.ask(.acceptGPUs(target.id), audit: context.audit)
        for _ in 0..<2 * Self.gossipLooksMax {
            guard try await lacksGPUs() else { return .accepted }
            try await Task.sleep(for: Self.gossipLookInterval)
        }
        throw Refusal(.unavailable, "node \(target.name) has not confirmed that; try again")
    }

    private func nodes() async throws -> [NodeStatus] {
        try await driver.read { $0.nodes(at: NodeDriver.now) }
    }

    /// The nodes with this ID or name; failing that, with this ID prefix.
    ///
    /// Name prefixes never match: an unknown `node1` must not mean `node10`. An evicted node is
    /// ignored if another node has its name now.
    private static func find(_ wanted: String, among nodes: [NodeStatus]) -> [NodeStatus] {
        let exact = nodes.filter { "\($0.id)" == wanted || $0.name == wanted }
        let present = exact.filter { $0.state != .evicted }
        guard present.isEmpty else { return present }
        guard exact.isEmpty, wanted.utf8.count >= nodePrefixSizeMin else { return exact }
        return nodes.filter { "\($0.id)".hasPrefix(wanted.lowercased()) }
    }

    /// Finds a node by name or ID prefix; `prefersMember` skips departed nodes of the same name.
    func node(_ wanted: String, prefersMember: Bool = false) async throws -> NodeStatus {
        var found = Self.find(wanted, among: try await nodes())
        if prefersMember, found.contains(where: { $0.name == wanted && $0.state != .left }) {
            found.removeAll { $0.state == .left }
        }
        guard let node = found.first else {
            throw Refusal(
                .notFound,
                "there is no node \(wanted); use a node name, or the first digits of a node ID")
        }
        guard found.count == 1 else {
            let list = found.map { "\($0.id) (\($0.name), \($0.state.rawValue))" }.joined(
                separator: ", ")
            throw Refusal(
                .conflict, "node \(wanted) is ambiguous: it matches \(list); use more of the ID")
        }
        return node
    }

    // MARK: Draining

    func drainStatus(_ context: APIContext) async throws -> Response {
        try await send(.status, context)
    }

    func resume(_ context: APIContext) async throws -> Response { try await send(.resume, context) }

    func drain(_ context: APIContext) async throws -> Response {
        let body = try await context.decode(orEmpty: DrainRequest())
        // Clamp only to avoid overflow; the core checks the range.
        let deadline = body.deadlineSeconds.map { Duration.seconds(min(max($0, -1), 1e9)) }
        return try await send(
            .start(deadline: deadline, isForced: body.force ?? false, reason: body.reason), context)
    }

    private func send(_ command: DrainCommand, _ context: APIContext) async throws -> Response {
        let target = try await node(context.id, prefersMember: true)
        let reply = try await driver.ask(.drain(target.id, command), audit: context.audit)
        guard case .drain(let report) = reply else {
            throw Refusal(.unavailable, "node \(target.name) sent no drain report; try again")
        }
        // Wait for gossip, so that the client's next node list agrees with this reply.
        for _ in 0..<Self.gossipLooksMax {
            let known = try await nodes().first { $0.id == target.id }?.drain
            if known?.isComplete == report.drain?.isComplete { break }
            if known?.isComplete == true, report.drain != nil { break }
            try await Task.sleep(for: Self.gossipLookInterval)
        }
        var view = DrainStatusView(report, of: target.name)
        view.unmovable = try await driver.read { [report] node in
            report.unmovable.map { "\(node.spec(of: $0)?.owningTask ?? $0)" }
        }
        if report.drain?.isComplete == true {
            view.warnings = Self.warnings(ofStopping: target, report, among: try await nodes())
        }
        return try .json(view)
    }

    /// Warnings about the effects of switching a drained node off.
    private static func warnings(
        ofStopping target: NodeStatus, _ report: DrainReport, among nodes: [NodeStatus]
    ) -> [String] {
        var warnings: [String] = []
        let others = nodes.filter { $0.id != target.id && [.alive, .suspect].contains($0.state) }
        let voterCount = nodes.count(where: \.isVoter)
        if target.isVoter, target.state != .dead, !others.isEmpty,
            others.count(where: { $0.isVoter && $0.canVote }) <= voterCount / 2
        {
            warnings.append(
                "the lock has no quorum without node \(target.name): while it is down no task "
                    + "starts, and running tasks pause when their node's lease ends; see 'client health'"
            )
        }
        if report.uncopiedCount > 0 {
            warnings.append(
                "no other node has taken \(report.uncopiedCount) of the data sets, inputs, outputs "
                    + "and logs on node \(target.name); they can't be read while it is down")
        }
        return warnings
    }
}

extension DrainView {
    init(_ drain: NodeDrain) {
        self.init(
            state: NodeState(drain.stateName), reason: drain.reason.isEmpty ? nil : drain.reason,
            since: drain.since.map(Quantities.text), deadline: drain.deadline.map(Quantities.text),
            force: drain.isForced)
    }
}

extension DrainStatusView {
    init(_ report: DrainReport, of name: String) {
        let drain = report.drain.map(DrainView.init)
        self.init(node: name, state: drain?.state ?? .active)
        (reason, since, deadline) = (drain?.reason, drain?.since, drain?.deadline)
        secondsLeft = report.timeLeft.map { ($0.seconds * 1_000).rounded(.up) / 1_000 }
        running = report.runningCount
        if !report.unsaved.isEmpty {
            unsaved = report.unsaved.map {
                Unsaved(
                    task: "\($0.task)", cause: $0.failure.cause.rawValue,
                    message: $0.failure.message)
            }
            stalled = report.isStalled
        }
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

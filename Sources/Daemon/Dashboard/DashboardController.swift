import Cluster
import ControlAPI
import Hummingbird
import Model

/// The routes that the dashboard and `client top` poll.
///
/// Callers share their replies; those that name tasks, only with callers who may see the same.
struct DashboardController: Sendable {
    private let driver: NodeDriver
    private let finder: TaskFinder
    private let scanner: TableScanner
    private let replies: SharedReplies

    /// How long an overview waits for the first usage readings from peers.
    private static let useAnswerWait: Duration = .milliseconds(150)
    /// The allowed range for how many timeline attempts, or array map cells, a request asks for.
    private static let itemCounts = 1...10_000

    init(
        _ driver: NodeDriver, _ finder: TaskFinder, _ scanner: TableScanner,
        _ replies: SharedReplies
    ) {
        (self.driver, self.finder, self.scanner, self.replies) = (driver, finder, scanner, replies)
    }

    // MARK: Overview

    func overview(_: APIContext) async throws -> Response {
        try await replies.response("overview", encode: encodedOverview)
    }

    private func encodedOverview() async throws -> ByteBuffer {
        let uses = try await measuredUses()
        let (name, tasks, members, length, nodes) = try await driver.read { node in
            (
                node.configuration.name, node.taskCounts, node.arrayMemberCounts,
                node.queueLength, node.nodes(at: NodeDriver.now)
            )
        }
        func named(_ counts: [TaskState: Int]) -> [String: Int] {
            TaskState.allCases.reduce(into: [:]) { $0[$1.rawValue] = counts[$1] ?? 0 }
        }
        let gpus = try await driver.read { $0.gpuViews }
        let views = nodes.map { node in
            var view = NodeView(node)
            view.gpus = gpus[node.id]
            view.used = uses[node.id].map(AmountView.init)
            return view
        }
        return try ByteBuffer(
            json: OverviewView(
                nowMilliseconds: NodeDriver.wallTime.milliseconds, node: name, tasks: named(tasks),
                members: named(members), queued: length.queued, running: length.running,
                nodes: views.withoutReplaced.sorted { $0.precedes($1) }))
    }

    /// The resources that each node's tasks use; empty if this node is not a member.
    private func measuredUses(mayWait: Bool = true) async throws -> [NodeID: Resources] {
        guard case .nodeUse(let uses, let awaitsAnswers) = try await driver.request(.nodeUse)
        else { return [:] }
        guard awaitsAnswers, mayWait else { return uses }
        try await Task.sleep(for: Self.useAnswerWait)
        return try await measuredUses(mayWait: false)
    }

    func history(_ context: APIContext) throws -> Response {
        let text = context.query.get("range") ?? "15m"
        guard let seconds = try? Quantities.seconds(text), seconds > 0,
            seconds <= Double(QueueHistory.rangeSecondsMax)
        else {
            throw InvalidInput("range: expected a duration up to 24h, such as 15m, got \(text)")
        }
        return try .json(driver.queueHistory.view(ofLast: seconds, at: NodeDriver.wallTime))
    }

    func shares(_ context: APIContext) async throws -> Response {
        let caller = context.caller
        return try await replies.response("shares", caller.viewer?.description) {
            try await encodedShares(for: caller)
        }
    }

    private func encodedShares(for caller: Caller) async throws -> ByteBuffer {
        try await scanner.run(on: { $0.submitterShares }) { shares in
            let views = shares.bySubmitter().map {
                ShareView($1, of: $0, in: shares.capacity, for: caller)
            }
            return try ByteBuffer(
                json: views.sorted {
                    ($1.share, $1.queued, $0.submitter ?? "")
                        < ($0.share, $0.queued, $1.submitter ?? "")
                })
        }
    }

    // MARK: Timeline and array map

    func timeline(_ context: APIContext) async throws -> Response {
        let (parameters, now) = (context.request.formParameters, NodeDriver.wallTime)
        let since =
            try parameters.time("since", now: now)
            ?? WallTime(milliseconds: now.milliseconds - 15 * 60_000)
        let until = try parameters.time("until", now: now) ?? now
        guard since < until else {
            throw InvalidInput(
                "the period is empty: since (\(Quantities.text(since))) must be before until "
                    + "(\(Quantities.text(until)))")
        }
        let limit = try parameters.number("limit", in: Self.itemCounts) ?? 2_000
        var query = Timeline.Query(period: since...until, limit: limit)
        (query.node, query.submitter) = (parameters.get("node"), parameters.get("submitter"))
        return try await replies.response(
            "timeline", parameters.get("since"), parameters.get("until"), "\(limit)", query.node,
            query.submitter, context.caller.viewer?.description
        ) { [query, caller = context.caller] in
            try await scanner.run(on: { $0.tableSnapshot }) { table in
                try ByteBuffer(
                    json: TimelineView(
                        Timeline(query, in: table), of: query.period, now: now, for: caller))
            }
        }
    }

    func members(_ context: APIContext) async throws -> Response {
        let id = try await finder.array(of: context, for: "members")
        guard let count = try await driver.read({ $0.spec(of: id)?.array?.indices.count }) else {
            throw Refusal.removed(id)
        }
        let parameters = context.query
        let from = try parameters.number("from", in: 0...max(count - 1, 0)) ?? 0
        let to = try parameters.number("to", in: from + 1...max(count, from + 1)) ?? count
        let cells = try parameters.number("cells", in: Self.itemCounts) ?? 1_024
        return try await replies.response("members", "\(id) \(from) \(to) \(cells)") {
            try await scanner.run(on: { $0.memberStates(of: id) }) { states in
                guard let states, from < to, to <= states.indices.count else {
                    throw Refusal.removed(id)
                }
                return try ByteBuffer(
                    json: MemberMapView(states, positions: from..<to, cellsMax: cells))
            }
        }
    }
}

extension ShareView {
    fileprivate init(
        _ share: SubmitterShares.Share, of submitter: String?, in capacity: Resources,
        for caller: Caller
    ) {
        self.init(
            submitter: submitter, queued: share.length.queued, running: share.length.running,
            reserved: AmountView(share.reserved),
            share: min(share.reserved.dominantShare(of: capacity), 1))
        queuedForGPUs = share.queuedForGPUs > 0 ? share.queuedForGPUs : nil
        guard share.reserved.usesGPU else { return }
        gpus = share.reserved.gpuAmount
        gpuHolders = share.gpuHolders.map {
            GPUHolderView(
                task: "\($0.id)", name: caller.title(of: $0.spec),
                gpus: $0.reserved.gpuAmount, nodes: $0.nodes.sorted())
        }
    }
}

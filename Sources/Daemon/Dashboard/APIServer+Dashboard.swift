import Cluster
import ControlAPI
import Hummingbird
import Model
import NIOCore

/// The routes that the dashboard and `client top` poll.
///
/// Their replies hold nothing that `shown(to:)` hides, so all callers share them.
extension APIServer {
    static let dashboardRoutes = [
        APIRoute(.get, APIPaths.dashboard, .anyone) { _, request, _ in
            try DashboardFile.response(for: "index.html", to: request)
        },
        APIRoute(.get, APIPaths.overview, .everyRole) { server, _, _ in
            try await server.shared("overview") { try await server.overview() }
        },
        APIRoute(.get, APIPaths.history, .everyRole) { server, request, _ in
            try server.history(request)
        },
        APIRoute(.get, APIPaths.timeline, .everyRole) { server, request, _ in
            try await server.timeline(request)
        },
        APIRoute(.get, APIPaths.shares, .everyRole) { server, _, _ in
            try await server.shared("shares") { try await server.shares() }
        },
        APIRoute(.get, APIPaths.members("{id}"), .everyRole) { try await $0.members($1, $2) },
    ]

    /// How long an overview waits for peers that it has just asked and has no reading of.
    private static let useAnswerWait: Duration = .milliseconds(150)
    /// The valid numbers of attempts in a timeline, and of cells in an array's map.
    private static let itemCounts = 1...10_000

    /// Answers with JSON that is computed once for all who ask with this key at about the same time.
    private func shared(
        _ key: String?..., encode: @escaping @Sendable () async throws -> ByteBuffer
    ) async throws -> Response {
        Response(encodedJSON: try await sharedReplies.value(for: key, compute: encode), status: .ok)
    }

    /// Answers from a copy of the whole node and its time, away from the node's thread.
    ///
    /// With `stale=true` equal requests share the reply, so it must not depend on the caller.
    func scanningCopyOfNode<Reply: Encodable & SendableMetatype>(
        for request: Request, _ reply: @escaping @Sendable (Node, Instant) -> Reply
    ) async throws -> Response {
        let encode = { @Sendable [scanner] in
            try await scanner.run(on: { ($0, NodeDriver.now) }) {
                try ByteBuffer(json: reply($0.0, $0.1))
            }
        }
        if try request.uri.queryParameters.choice("stale", "true", or: "false") == true {
            return try await shared("copy", request.uri.path, encode: encode)
        }
        return Response(encodedJSON: try await encode(), status: .ok)
    }

    // MARK: Overview

    private func overview() async throws -> ByteBuffer {
        let uses = try await measuredUses()
        let (name, tasks, members, length, nodes) = try await driver.read { node in
            (
                node.configuration.name, node.taskCounts, node.arrayMemberCounts,
                QueueLength(of: node), node.nodes(at: NodeDriver.now)
            )
        }
        func named(_ counts: [TaskState: Int]) -> [String: Int] {
            TaskState.allCases.reduce(into: [:]) { $0[$1.rawValue] = counts[$1] ?? 0 }
        }
        let views = nodes.map { node in
            var view = NodeView(node)
            view.used = uses[node.id].map(AmountView.init)
            return view
        }
        return try ByteBuffer(
            json: OverviewView(
                nowMilliseconds: NodeDriver.wallTime.milliseconds, node: name, tasks: named(tasks),
                members: named(members), queued: length.queued, running: length.running,
                nodes: views.sorted { $0.precedes($1) }))
    }

    /// What each node's tasks use; nothing if this node is not a member.
    private func measuredUses(mayWait: Bool = true) async throws -> [NodeID: Resources] {
        guard case .nodeUse(let uses, let awaitsAnswers) = try await driver.request(.nodeUse) else {
            return [:]
        }
        guard awaitsAnswers, mayWait else { return uses }
        try await Task.sleep(for: APIServer.useAnswerWait)
        return try await measuredUses(mayWait: false)
    }

    private func history(_ request: Request) throws -> Response {
        let text = request.uri.queryParameters.get("range") ?? "15m"
        guard let seconds = try? Quantities.seconds(text), seconds > 0,
            seconds <= Double(QueueHistory.rangeSecondsMax)
        else {
            throw InvalidInput("range: expected a duration up to 24h, such as 15m, got \(text)")
        }
        return try json(driver.queueHistory.view(ofLast: seconds, at: NodeDriver.wallTime))
    }

    private func shares() async throws -> ByteBuffer {
        try await scanner.run(on: { SubmitterShares(of: $0) }) { shares in
            let views = shares.bySubmitter().map { submitter, share in
                ShareView(
                    submitter: submitter, queued: share.length.queued,
                    running: share.length.running, reserved: AmountView(share.reserved),
                    share: min(share.reserved.dominantShare(of: shares.capacity), 1))
            }
            return try ByteBuffer(
                json: views.sorted {
                    ($1.share, $1.queued, $0.submitter ?? "")
                        < ($0.share, $0.queued, $1.submitter ?? "")
                })
        }
    }

    // MARK: Timeline and array map

    private func timeline(_ request: Request) async throws -> Response {
        let (parameters, now) = (request.formParameters, NodeDriver.wallTime)
        let since =
            try parameters.time("since", now: now)
            ?? WallTime(milliseconds: now.milliseconds - 15 * 60_000)
        let until = try parameters.time("until", now: now) ?? now
        guard since < until else {
            throw InvalidInput(
                "the period is empty: since (\(Quantities.text(since))) must be before until "
                    + "(\(Quantities.text(until)))")
        }
        let limit = try parameters.number("limit", in: APIServer.itemCounts) ?? 2_000
        var query = Timeline.Query(period: since...until, limit: limit)
        (query.node, query.submitter) = (parameters.get("node"), parameters.get("submitter"))
        return try await shared(
            "timeline", parameters.get("since"), parameters.get("until"), "\(limit)", query.node,
            query.submitter
        ) { [query] in
            try await scanner.run(on: { TableSnapshot(of: $0) }) { table in
                try ByteBuffer(
                    json: TimelineView(Timeline(query, in: table), of: query.period, now: now))
            }
        }
    }

    private func members(_ request: Request, _ fragment: String) async throws -> Response {
        guard case .array(let id) = try await subject(fragment) else {
            throw Refusal(.conflict, "task \(fragment) is not an array, so it has no members")
        }
        guard let count = try await driver.read({ $0.spec(of: id)?.array?.indices.count }) else {
            throw APIServer.removed(id)
        }
        let parameters = request.uri.queryParameters
        let from = try parameters.number("from", in: 0...max(count - 1, 0)) ?? 0
        let to = try parameters.number("to", in: from + 1...max(count, from + 1)) ?? count
        let cells = try parameters.number("cells", in: APIServer.itemCounts) ?? 1_024
        return try await shared("members", "\(id) \(from) \(to) \(cells)") {
            try await scanner.run(on: { MemberStates(of: id, on: $0) }) { states in
                guard let states, from < to, to <= states.indices.count else {
                    throw APIServer.removed(id)
                }
                return try ByteBuffer(
                    json: MemberMapView(states, positions: from..<to, cellsMax: cells))
            }
        }
    }
}

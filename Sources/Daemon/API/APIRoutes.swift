import Cluster
import ControlAPI
import HTTPTypes
import Hummingbird
import Model
import NIOCore

/// One operation of the HTTP API.
struct APIRoute: Sendable {
    let method: HTTPRequest.Method
    /// The path as OpenAPI and the router write it, such as `/v1/tasks/{id}`.
    let path: String
    /// Who may use it.
    let rule: AccessRule
    /// Answers; the last argument is what stands in the place of `{id}`.
    let answer: @Sendable (APIServer, Request, String) async throws -> Response

    init(
        _ method: HTTPRequest.Method, _ path: String, _ rule: AccessRule,
        _ answer: @escaping @Sendable (APIServer, Request, String) async throws -> Response
    ) {
        self.method = method
        self.path = path
        self.rule = rule
        self.answer = answer
    }

    /// Whether a request for `other` means this path.
    func matches(_ other: String) -> Bool {
        let own = path.split(separator: "/", omittingEmptySubsequences: true)
        let asked = other.split(separator: "/", omittingEmptySubsequences: true)
        return own.count == asked.count
            && zip(own, asked).allSatisfy { $0.first == "{" || $0 == $1 }
    }
}

extension APIServer {
    /// All that the API offers; `openapi.json` describes the same.
    static let routes: [APIRoute] =
        taskRoutes + arrayRoutes + clusterRoutes + imageRoutes + fileRoutes + operatorRoutes
        + accessRoutes + scheduleRoutes + dashboardRoutes + browsingRoutes
        + maintenanceRoutes

    private static let taskRoutes = [
        APIRoute(.get, APIPaths.tasks, .everyRole) { server, request, _ in
            try await server.list(request)
        },
        APIRoute(.post, APIPaths.tasks, .create) { server, request, _ in
            try await server.submit(request)
        },
        APIRoute(.get, APIPaths.task("{id}"), .everyRole) { try await $0.status($1, $2) },
        APIRoute(.get, APIPaths.task("{id}") + "/why", .everyRole) { try await $0.why($1, $2) },
        APIRoute(.get, APIPaths.task("{id}") + "/stats", .readOwnTask) { server, _, id in
            try await server.stats(id)
        },
        APIRoute(.get, APIPaths.task("{id}") + "/logs", .readOwnTask) { try await $0.logs($1, $2) },
        APIRoute(.get, APIPaths.task("{id}") + "/events", .everyRole) {
            try await $0.events($1, of: $2)
        },
        APIRoute(.post, APIPaths.task("{id}") + "/cancel", .changeOwnTask) { server, _, id in
            try await server.cancel(id)
        },
        APIRoute(.post, APIPaths.bulkCancel, .create) { server, request, _ in
            try await server.cancelMatching(request)
        },
        APIRoute(.post, APIPaths.task("{id}") + "/retry", .changeOwnTask) {
            try await $0.retry($1, $2)
        },
        APIRoute(.post, APIPaths.task("{id}") + "/exec", .changeOwnTask) {
            try await $0.exec($1, $2)
        },
        APIRoute(.post, APIPaths.task("{id}") + "/attach", .changeOwnTask) {
            try await $0.attach($1, $2)
        },
        APIRoute(.post, APIPaths.call("{id}") + "/input", .ownSession) {
            try await $0.input($1, $2)
        },
        APIRoute(.post, APIPaths.call("{id}") + "/resize", .ownSession) {
            try await $0.resize($1, $2)
        },
        APIRoute(.post, APIPaths.task("{id}") + "/signal", .changeOwnTask) { server, request, id in
            let task = try await server.container(id, for: .signal)
            let body: SignalRequest = try await server.decode(request)
            return try await server.accepted(.signal(task, body.signal))
        },
    ]

    private static let clusterRoutes = [
        APIRoute(.get, APIPaths.nodes, .everyRole) { server, _, _ in
            let nodes = try await server.driver.read { $0.nodes(at: NodeDriver.now) }
            return try server.json(nodes.map(NodeView.init))
        },
        APIRoute(.post, APIPaths.nodes + "/{id}/forget", .admin) { server, _, id in
            try await server.accepted(.forget(try await server.node(id).id))
        },
        APIRoute(.post, APIPaths.nodes + "/{id}/evict", .admin) { try await $0.evict($1, $2) },
        APIRoute(.get, APIPaths.tokens, .admin) { server, _, _ in
            let tokens = try await server.driver.read { $0.tokens(at: NodeDriver.now) }
            return try server.json(tokens.map(TokenStatusView.init))
        },
        APIRoute(.post, APIPaths.tokens, .admin) { server, request, _ in
            try await server.issueToken(try await server.decode(request))
        },
        APIRoute(.post, APIPaths.tokens + "/{id}/revoke", .admin) { server, _, id in
            try await server.accepted(.revokeToken(id))
        },
        APIRoute(.post, APIPaths.leave, .admin) { server, _, _ in try await server.accepted(.leave)
        },
        APIRoute(.post, APIPaths.lockRecovery, .admin) { server, _, _ in
            try await server.recoverLock()
        },
        APIRoute(.post, APIPaths.keyRotation, .admin) { server, _, _ in
            try await server.accepted(.rotateKey(try await server.driver.nextKey()))
        },
        APIRoute(.get, APIPaths.usage, .everyRole) { server, request, _ in
            try await server.usage(request)
        },
        APIRoute(.get, APIPaths.events, .everyRole) { server, request, _ in
            try await server.events(request)
        },
    ]

    private static let operatorRoutes = [
        APIRoute(.get, APIPaths.metrics, .read) { server, _, _ in try await server.metrics() },
        APIRoute(.get, APIPaths.health, .anyone) { _, _, _ in plain("ok\n") },
        APIRoute(.get, APIPaths.readiness, .anyone) { server, _, _ in
            let refusal = try await server.driver.read {
                ClusterHealth.unreadiness(of: $0, at: NodeDriver.now)
            }
            if let refusal { throw refusal }
            return plain("ready\n")
        },
        APIRoute(.get, APIPaths.description, .anyone) { _, _, _ in
            Response(
                status: .ok, headers: [.contentType: "application/json"],
                body: ResponseBody(byteBuffer: ByteBuffer(bytes: APIDescription.openAPI)))
        },
    ]

    static func plain(_ text: String, type: String = "text/plain; charset=utf-8") -> Response {
        Response(
            status: .ok, headers: [.contentType: type],
            body: ResponseBody(byteBuffer: ByteBuffer(string: text)))
    }

    private func issueToken(_ wish: TokenRequest) async throws -> Response {
        let lifetime = Duration.seconds(min(max(wish.lifetimeSeconds, 0), 1 << 40))
        let uses = wish.uses.map { UInt32(clamping: $0) }
        guard
            case .token(let token, let name) = try await ask(
                .issueToken(lifetime: lifetime, usesMax: uses))
        else { throw Refusal(.unavailable, "the node did not create a token; try again") }
        return try json(TokenView(token: token, name: name))
    }

}

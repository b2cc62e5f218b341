import Hummingbird
import HummingbirdCore
import HummingbirdTLS
import Logging
import NIOCore
import Runner
import ServiceLifecycle

/// The HTTP API of one node, on the local socket and, when asked for, over TCP.
struct APIServer: Sendable {
    private let controllers: APIControllers
    private let tokens: APITokenService
    private let auditLog: AuditLog
    private let names: UserNames
    private let gate: TableGate

    /// The most concurrent connections per socket; further ones wait.
    ///
    /// `ConnectionLimit` also caps each address over TLS, and each user on the user socket.
    static let connectionsMax = 4_096
    /// The listen backlog.
    static let backlogMax = 256
    /// The idle timeout of a connection.
    static let idleMax: TimeAmount = .seconds(90)
    /// How long requests in progress may continue at shutdown before they are canceled.
    private static let drainMax: Duration = .milliseconds(500)

    init(
        driver: NodeDriver, tokens: APITokenService, defaultRegistry: RegistryHost,
        tls: APITokenController.Endpoint? = nil, blobBodies: BlobBodies = BlobBodies()
    ) {
        controllers = APIControllers(driver, tokens, defaultRegistry, tls, blobBodies)
        self.tokens = tokens
        auditLog = AuditLog(driver.logger)
        names = UserNames(dataDirectory: driver.dataDirectory)
        gate = TableGate(driver)
    }

    /// Serves one socket until the Swift task is canceled, then shuts down gracefully.
    ///
    /// `ready` gets the TCP port, if any, once the socket listens.
    ///
    /// - Throws: The error that kept the socket from opening, or that stopped the server.
    func run(
        on address: BindAddress, as listener: APIListener, logger: Logger,
        ready: @escaping @Sendable (_ port: Int?) -> Void
    ) async throws {
        let application = Application(
            router: router(for: listener), server: Self.builder(for: listener),
            configuration: ApplicationConfiguration(
                address: address, backlog: Self.backlogMax,
                availableConnectionsDelegate: .maximum(Self.connectionsMax, logger: logger)),
            onServerRunning: { ready($0.localAddress?.port) }, logger: logger)
        var configuration = ServiceGroupConfiguration(services: [application], logger: logger)
        configuration.maximumGracefulShutdownDuration = Self.drainMax
        let services = ServiceGroup(configuration: configuration)
        // Cancellation must not reach the server directly: it would drop connections that are accepted
        // but not yet handled, and NIO traps on those (apple/swift-nio#3481).
        let serving = Task { try await services.run() }
        try await withTaskCancellationHandler {
            try await serving.value
        } onCancel: {
            Task { await services.triggerGracefulShutdown() }
        }
    }

    /// The HTTP handler for a socket that was opened elsewhere, not by `run`.
    func channel(for listener: APIListener, logger: Logger) -> HTTP1Channel {
        let responder = router(for: listener).buildResponder()
        return HTTP1Channel(
            responder: { (request, writer: consuming ResponseWriter, channel) in
                let context = RoutingContext(source: .init(channel: channel, logger: logger))
                let answer = try? await responder.respond(to: request, context: context)
                let response = answer ?? Response(status: .internalServerError)
                try await writer.write(response: response.head, body: response.body)
            }, configuration: HTTP1Channel.Configuration(idleTimeout: Self.idleMax))
    }

    /// All routes; a request is authorized once its route is known, and before it is answered.
    private func router(for listener: APIListener) -> Router<RoutingContext> {
        let router = Router(context: RoutingContext.self)
        router.add(middleware: APIMiddleware(listener: listener))
        for route in APIRoute.all + DashboardFile.routes {
            let answer = route.handler(controllers)
            router.on(RouterPath(route.path), method: route.method) { request, routing in
                let id = routing.parameters.get("id") ?? ""
                let audit = AuditEntry(
                    in: auditLog, route, id: id, via: listener,
                    from: routing.connection.remoteAddress)
                return try await audit.recording(resolvingWith: controllers.finder) {
                    var caller = Caller.anonymous
                    if route.rule.roles != nil {
                        caller = try await listener.caller(of: request, routing, tokens, names)
                        audit.note(caller)
                    }
                    try await gate.admit(route)
                    let context = APIContext(
                        request: request, id: id, caller: caller, audit: audit,
                        connection: routing.connection)
                    return try await answer(try await route.rule.authorize(context, controllers))
                }
            }
        }
        return router
    }

    /// Builds an HTTP/1.1 server with a connection limit per client, and TLS if the listener uses
    /// it.
    private static func builder(for listener: APIListener) -> HTTPServerBuilder {
        HTTPServerBuilder { responder in
            let http = HTTP1Channel(
                responder: responder,
                configuration: HTTP1Channel.Configuration(idleTimeout: Self.idleMax))
            switch listener {
            case .socket, .openLoopback, .task: return http
            case .userSocket: return SharedChannel(http, limit: UserConnectionLimit())
            case .tls(let certificate):
                let tls = try TLSChannel(http, tlsConfiguration: certificate.configuration)
                return SharedChannel(tls, limit: AddressConnectionLimit())
            }
        }
    }
}

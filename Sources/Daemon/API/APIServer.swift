import Cluster
import ControlAPI
import Foundation
import HTTPTypes
import Hummingbird
import HummingbirdCore
import HummingbirdTLS
import Logging
import Model
import NIOCore
import Runner
import ServiceLifecycle

/// The HTTP API of one node, on the local socket and, when asked for, over TCP.
struct APIServer: Sendable {
    let driver: NodeDriver
    let tokens: APITokenService
    /// The registry for short image names.
    let defaultRegistry: RegistryHost
    /// How requests to this server come in.
    var listener: APIListener
    /// Bounds the blobs in memory; the copies of a server, one for each socket, share it.
    let blobBodies: BlobBodies
    /// What users have uploaded; the copies of a server share it too.
    let userFiles = UserFiles()
    /// Reads blobs that other nodes store.
    let relay: TreeRelay
    /// Scans the task table, and keeps results for pages that poll; the copies of a server share them.
    let scanner: TableScanner
    let sharedReplies = SharedResults<[String?], ByteBuffer>()
    let sharedPages = SharedResults<TaskSelection, TaskSelection.Page>()
    /// Records who did what.
    let auditLog: AuditLog
    /// What the audit log will say of the request that is being answered.
    var audit: AuditEntry?
    /// The connection of the request that is being answered.
    var connection: (any NIOCore.Channel)?
    /// Who sent the request that is being answered.
    var caller = Caller.anonymous
    /// Where the node's API speaks TLS, and with which certificate.
    var tls: (address: String, fingerprint: String)?

    /// The longest that one request may wait for a task.
    static let waitMax: Duration = .seconds(60)
    /// How many connections one socket has at a time; more wait until others end.
    ///
    /// Over TLS each address has its share, and on the user socket each user (`ConnectionLimit`).
    static let connectionsMax = 4_096
    /// How many connections the kernel holds that are not accepted yet.
    static let backlogMax = 256
    /// A connection on which nobody asks for anything is closed after this.
    static let idleMax: TimeAmount = .seconds(90)
    /// How long requests in progress may continue at shutdown before they are canceled.
    private static let drainMax: Duration = .milliseconds(500)

    init(
        driver: NodeDriver, tokens: APITokenService, defaultRegistry: RegistryHost,
        listener: APIListener = .socket, blobBodies: BlobBodies = BlobBodies()
    ) {
        self.driver = driver
        self.tokens = tokens
        self.defaultRegistry = defaultRegistry
        self.listener = listener
        self.blobBodies = blobBodies
        relay = TreeRelay(driver: driver)
        scanner = TableScanner(driver: driver)
        auditLog = AuditLog(driver.logger)
    }

    /// Serves until the task is canceled, then shuts down gracefully.
    ///
    /// `ready` gets the TCP port, if any, once the socket listens.
    ///
    /// - Throws: The error that kept the socket from opening, or that stopped the server.
    func run(
        on address: BindAddress, logger: Logger,
        ready: @escaping @Sendable (_ port: Int?) -> Void
    ) async throws {
        let application = Application(
            router: router(), server: serverBuilder,
            configuration: ApplicationConfiguration(
                address: address, backlog: APIServer.backlogMax,
                availableConnectionsDelegate: .maximum(APIServer.connectionsMax, logger: logger)),
            onServerRunning: { ready($0.localAddress?.port) }, logger: logger)
        var configuration = ServiceGroupConfiguration(services: [application], logger: logger)
        configuration.maximumGracefulShutdownDuration = APIServer.drainMax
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

    /// All routes; a request is authorized once its route is known, and before it is answered.
    private func router() -> Router<APIContext> {
        let router = Router(context: APIContext.self)
        router.add(middleware: APIMiddleware(listener: listener))
        for route in APIServer.routes + DashboardFile.routes {
            let action = route.action
            router.on(RouterPath(route.path), method: route.method) { request, context in
                let id = context.parameters.get("id") ?? ""
                var server = self
                server.connection = context.connection
                server.audit = AuditEntry(
                    in: auditLog, route, action: action, id: id, via: listener,
                    from: context.connection.remoteAddress)
                return try await server.audited { [server] in
                    var server = server
                    if route.rule.roles != nil {
                        server.caller = try await listener.caller(of: request, context, tokens)
                        server.audit?.note(server.caller)
                    }
                    let id = try await route.rule.authorize(id, on: server)
                    return try await route.answer(server, request, id)
                }
            }
        }
        return router
    }

    /// Does a request's work, and writes its result to the audit log.
    func audited<Value>(_ work: () async throws -> Value) async throws -> Value {
        do {
            let value = try await work()
            audit?.finish(nil)
            return value
        } catch {
            if let fragment = audit?.unresolvedTask(after: error) {
                _ = try? await resolve(fragment)
            }
            audit?.finish(error)
            throw error
        }
    }

    /// HTTP/1.1, inside TLS if the listener has it, and with a connection limit for each client.
    private var serverBuilder: HTTPServerBuilder {
        HTTPServerBuilder { responder in
            let http = HTTP1Channel(
                responder: responder,
                configuration: HTTP1Channel.Configuration(idleTimeout: APIServer.idleMax))
            switch listener {
            case .socket, .openLoopback: return http
            case .userSocket: return SharedChannel(http, limit: UserConnectionLimit())
            case .tls(let certificate):
                let tls = try TLSChannel(http, tlsConfiguration: certificate.configuration)
                return SharedChannel(tls, limit: AddressConnectionLimit())
            }
        }
    }

    // MARK: Asking the node

    func ask(_ request: NodeRequest) async throws -> NodeReply {
        let reply = try await driver.request(request)
        audit?.note(request, reply)
        if case .refused(let refusal) = reply { throw refusal }
        return reply
    }

    func accepted(_ request: NodeRequest) async throws -> Response {
        _ = try await ask(request)
        return try json([String: String](), status: .accepted)
    }

    /// The one task whose ID is this, or begins or ends so.
    func resolve(_ fragment: String) async throws -> TaskID {
        let found = try await driver.read { $0.find(fragment) }
        guard let first = found.first else {
            throw APIServer.noTask(fragment)
        }
        guard found.count == 1 else {
            let list = found.map { "\($0)" }.joined(separator: ", ")
            let more = found.count < TableReplica.matchesMax ? "" : " and possibly more"
            throw Refusal(
                .conflict,
                "task ID \(fragment) is ambiguous: it matches \(list)\(more); use more of "
                    + "the ID")
        }
        audit?.note(first, for: fragment)
        return first
    }

    /// The refusal for a task that never was, or is not known any more.
    static func noTask(_ fragment: String) -> Refusal {
        Refusal(
            .notFound,
            "there is no task \(fragment) on this node; finished tasks are kept for up to 7 "
                + "days, or as set by --retain")
    }

    /// The refusal for a task that was collected during a request.
    static func removed(_ id: TaskID) -> Refusal {
        Refusal(.notFound, "task \(id) was removed because its retention time ended")
    }

    /// Reads a request's body; a field that it can't have is refused.
    ///
    /// With `empty`, the body may be left out.
    func decode<Body: KnownFields>(_ request: Request, orEmpty empty: Body? = nil) async throws
        -> Body
    {
        let data = try await body(of: request)
        if data.isEmpty, let empty { return empty }
        let body: Body
        let unknown: UnknownFields
        do {
            body = try JSONDecoder().decode(Body.self, from: data)
            unknown = try JSONDecoder().decode(
                UnknownFields.self, from: data, configuration: Body.self)
        } catch let error as DecodingError {
            throw InvalidInput("invalid request body: \(APIServer.words(for: error))")
        }
        if let name = unknown.names.first {
            throw InvalidInput("unknown field \(name); see \(APIPaths.description)")
        }
        return body
    }

    private func body(of request: Request) async throws -> Data {
        do {
            let buffer = try await request.body.collect(upTo: APIPaths.bodySizeBytesMax)
            return Data(buffer.readableBytesView)
        } catch is NIOTooManyBytesError {
            throw HTTPError(.contentTooLarge)
        }
    }

    /// What is wrong with a body, for people.
    private static func words(for error: DecodingError) -> String {
        func place(_ path: [any CodingKey]) -> String {
            path.map { $0.intValue.map { "[\($0)]" } ?? $0.stringValue }.joined(separator: ".")
        }
        switch error {
        case .keyNotFound(let key, let context):
            return "the field \(place(context.codingPath + [key])) is missing"
        case .typeMismatch(let type, let context):
            return "the field \(place(context.codingPath)) is not of type \(type)"
        case .valueNotFound(_, let context):
            return "the field \(place(context.codingPath)) has no value"
        case .dataCorrupted(let context) where context.codingPath.isEmpty:
            return "it is not valid JSON, or a number is out of range"
        case .dataCorrupted(let context):
            return "the field \(place(context.codingPath)): \(context.debugDescription)"
        @unknown default:
            return "\(error)"
        }
    }

    // MARK: Answers

    func json(
        _ value: some Encodable, status: HTTPResponse.Status = .ok
    ) throws -> Response {
        try Response(json: value, status: status)
    }
}

extension Response {
    /// An answer in JSON.
    init(json value: some Encodable, status: HTTPResponse.Status) throws {
        self.init(encodedJSON: try ByteBuffer(json: value), status: status)
    }

    init(encodedJSON body: ByteBuffer, status: HTTPResponse.Status) {
        self.init(
            status: status, headers: [.contentType: "application/json"],
            body: ResponseBody(byteBuffer: body))
    }
}

extension ByteBuffer {
    /// A value in JSON, with a line's end for people who look at it.
    init(json value: some Encodable) throws {
        let encoder = JSONEncoder()
        encoder.outputFormatting = [.sortedKeys, .withoutEscapingSlashes]
        self.init(bytes: try encoder.encode(value))
        writeString("\n")
    }
}

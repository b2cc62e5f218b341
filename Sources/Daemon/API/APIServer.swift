import CShims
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
import NIOHTTP1
import NIOPosix
import NodeIO
import Runner

/// The HTTP API of one node, on the local socket and, when asked for, over TCP.
struct APIServer: Sendable {
    let driver: NodeDriver
    let tokens: APITokenService
    /// The registry for short image names.
    let defaultRegistry: RegistryHost
    /// How requests to this server come in.
    var listener = APIListener.socket
    /// What who asks may do; `nil` where anybody may ask.
    var caller: AccessView?
    /// Where the node's API speaks TLS, and with which certificate.
    var tls: (address: String, fingerprint: String)?

    /// The longest that one request may wait for a task.
    static let waitMax: Duration = .seconds(60)
    /// How many connections one socket has at a time; more wait until others end.
    ///
    /// Over TLS each source has its share (`ConnectionShares`).
    static let connectionsMax = 4_096
    /// How many connections the kernel holds that are not accepted yet.
    static let backlogMax: Int32 = 256
    /// A connection on which nobody asks for anything is closed after this.
    static let idleMax: TimeAmount = .seconds(90)

    /// Where a server listens.
    enum Place {
        case hostname(String, port: Int)
        /// On a socket that listens already, and is the server's from now on.
        case descriptor(Int32)
    }

    /// Serves until it is canceled; `ready` is told the port once the socket is open.
    ///
    /// What a request may do is asked once its route is known, and before it is answered.
    func run(
        on place: Place, logger: Logger,
        ready: @escaping @Sendable (_ port: Int?) -> Void
    ) async throws {
        let router = Router(context: APIContext.self)
        router.add(middleware: APIMiddleware(listener: listener))
        for route in APIServer.routes {
            router.on(RouterPath(route.path), method: route.method) { request, context in
                var server = self
                server.caller = try listener.admit(
                    request, from: context.source, needs: route.least, tokens)
                return try await route.answer(
                    server, request, context.parameters.get("id") ?? "")
            }
        }
        let channel = HTTP1Channel(
            responder: APIServer.responder(router.buildResponder(), logger),
            configuration: HTTP1Channel.Configuration(idleTimeout: APIServer.idleMax))
        guard case .tls(let certificate) = listener else {
            return try await serve(channel, on: place, logger, ready)
        }
        let secured = try TLSChannel(channel, tlsConfiguration: certificate.configuration)
        try await serve(SharedChannel(secured), on: place, logger, ready)
    }

    /// Hummingbird's `Server` does the same, but takes no socket that listens already.
    private func serve(
        _ channel: some ServerChildChannel, on place: Place, _ logger: Logger,
        _ ready: @escaping @Sendable (_ port: Int?) -> Void
    ) async throws {
        let bootstrap = ServerBootstrap(group: MultiThreadedEventLoopGroup.singleton)
            .serverChannelOption(.backlog, value: APIServer.backlogMax)
            .serverChannelOption(.socketOption(.so_reuseaddr), value: 1)
            .childChannelOption(.allowRemoteHalfClosure, value: true)
            .serverChannelInitializer { listener in
                listener.eventLoop.makeCompletedFuture {
                    try listener.pipeline.syncOperations.addHandler(
                        AvailableConnectionsChannelHandler(maxConnections: APIServer.connectionsMax)
                    )
                }
            }
        let setUp = { @Sendable (connection: any NIOCore.Channel) in
            channel.setup(channel: connection, logger: logger)
        }
        let listener =
            switch place {
            case .hostname(let host, let port):
                try await bootstrap.bind(host: host, port: port, childChannelInitializer: setUp)
            case .descriptor(let descriptor):
                try await bootstrap.bind(descriptor, childChannelInitializer: setUp)
            }
        ready(listener.channel.localAddress?.port)
        await withDiscardingTaskGroup { group in
            try? await listener.executeThenClose { connections in
                for try await connection in connections {
                    group.addTask { await channel.handle(value: connection, logger: logger) }
                }
            }
        }
        guard Task.isCancelled else {
            throw StartFailure("the system has closed a socket of the API; start the daemon again")
        }
    }

    private static func responder(
        _ routes: some HTTPResponder<APIContext>, _ logger: Logger
    ) -> HTTPChannelHandler.Responder {
        { request, writer, channel in
            let source = ApplicationRequestContextSource(channel: channel, logger: logger)
            var response: Response
            do {
                response = try await routes.respond(
                    to: request, context: APIContext(source: source))
            } catch let error as HTTPParserError {
                // The channel answers, and closes.
                throw error
            } catch {
                response = Response(status: .internalServerError)
            }
            response.headers[.date] = APIServer.date
            try await writer.write(response: response.head, body: response.body)
        }
    }

    /// The present time as HTTP writes it (RFC 9110 §5.6.7).
    private static var date: String {
        var text = [CChar](repeating: 0, count: Int(MAGPIE_HTTP_DATE_SIZE))
        magpie_http_date(&text)
        return String(decoding: text.prefix { $0 != 0 }.map(UInt8.init), as: UTF8.self)
    }

    // MARK: Asking the node

    func ask(_ request: NodeRequest) async throws -> NodeReply {
        let reply = try await driver.request(request)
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
            let more = found.count < TableReplica.matchesMax ? "" : " and perhaps more"
            throw Refusal(
                .conflict, "\(fragment) may mean any of \(list)\(more); give more of the ID")
        }
        return first
    }

    /// The refusal for a task that never was, or is not known any more.
    static func noTask(_ fragment: String) -> Refusal {
        Refusal(
            .notFound,
            "there is no task \(fragment) here; ended ones are kept for 1 h, or as --retain says")
    }

    /// Reads a request's body; a field that it can't have is refused.
    func decode<Body: KnownFields>(_ request: Request) async throws -> Body {
        let data = try await body(of: request)
        let body: Body
        let unknown: UnknownFields
        do {
            body = try JSONDecoder().decode(Body.self, from: data)
            unknown = try JSONDecoder().decode(
                UnknownFields.self, from: data, configuration: Body.self)
        } catch let error as DecodingError {
            throw InvalidInput("the request's body can't be read: \(APIServer.words(for: error))")
        }
        if let name = unknown.names.first {
            throw InvalidInput("there is no field \(name); \(APIPaths.description) lists all")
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
            return "it is no JSON, or a number in it is out of range"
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
    /// An answer in JSON, with a line's end for people who look at it.
    init(json value: some Encodable, status: HTTPResponse.Status) throws {
        let encoder = JSONEncoder()
        encoder.outputFormatting = [.sortedKeys, .withoutEscapingSlashes]
        var body = ByteBuffer(bytes: try encoder.encode(value))
        body.writeString("\n")
        self.init(
            status: status, headers: [.contentType: "application/json"],
            body: ResponseBody(byteBuffer: body))
    }
}

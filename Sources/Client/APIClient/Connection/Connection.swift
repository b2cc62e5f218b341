package import AsyncHTTPClient
package import ControlAPI
import Foundation
package import NIOCore
package import NIOHTTP1

/// A cluster's HTTP API, through one node at a time.
package struct Connection: Sendable {
    private enum Target {
        case one(Endpoint)
        case any(NodeRoute)
    }

    private var target: Target
    /// The failover state; every request's outcome is reported to it, even if this connection is
    /// pinned to one node.
    private let route: NodeRoute?

    /// The largest response that is buffered whole, in bytes.
    private static let answerSizeBytesMax = 256 << 20
    /// The timeout for requests that a node can answer at once.
    package static let answerWait: Duration = .seconds(20)
    /// The idle timeout of streaming responses.
    var silenceMax: Duration = .seconds(60)
    /// How long a command that follows a task keeps retrying when no node answers.
    private(set) var patience = Outage.lengthMax
    /// The ID of the last event received, after which an event stream resumes.
    var lastEventID: String?

    /// Resolves the nodes and their transports; a given login overrides the saved one.
    ///
    /// - Throws: `InvalidInput` if a node's name is invalid, or has no login.
    package init(
        _ wanted: String?, login given: Login? = nil,
        environment: [String: String] = ProcessInfo.processInfo.environment
    ) throws {
        let endpoints = try NodeList.endpoints(wanted, login: given, environment)
        route = NodeRoute.over(endpoints, environment)
        target = route.map(Target.any) ?? .one(endpoints[0])
    }

    /// Makes a connection to one node, without failover.
    package init(to endpoint: Endpoint) { (target, route) = (.one(endpoint), nil) }

    /// The display name of the node used last.
    package var name: String { latest.name }

    /// Whether the node used last shares this machine's files.
    package var isOnThisMachine: Bool { latest.isOnThisMachine }

    /// Whether the connection can fail over to another node.
    var hasAlternatives: Bool {
        if case .any(let route) = target { route.hasAlternatives } else { false }
    }

    private var latest: Endpoint {
        switch target {
        case .one(let endpoint): endpoint
        case .any(let route): route.latest
        }
    }

    /// Chooses the node and logs in, as any request would; ssh may prompt at the terminal.
    @discardableResult
    package func open() async throws -> Endpoint {
        guard case .any(let route) = target else { return latest }
        return try await route.endpoint()
    }

    /// A copy of this connection that never fails over; use it for state that only the current node
    /// has, such as an exec session.
    package func pinned() async throws -> Connection {
        var pinned = self
        pinned.target = .one(try await open())
        return pinned
    }

    /// A path with those query parameters that have a value.
    static func path(_ path: String, _ parameters: [(String, String?)]) -> String {
        let query = parameters.compactMap { name, value in value.map { "\(name)=\(escaped($0))" } }
        return query.isEmpty ? path : "\(path)?\(query.joined(separator: "&"))"
    }

    static func escaped(_ text: String) -> String {
        text.addingPercentEncoding(withAllowedCharacters: .alphanumerics) ?? text
    }

    /// Sends a request, and decodes the whole response.
    func call<Answer: Decodable>(
        _ method: HTTPMethod, _ path: String, _ body: (any Encodable & Sendable)? = nil,
        timeout: Duration = answerWait
    ) async throws -> Answer { try await ask(method, path, body, timeout: timeout).decoded() }

    @discardableResult
    func ask(
        _ method: HTTPMethod, _ path: String, _ body: (any Encodable & Sendable)? = nil,
        timeout: Duration = Connection.answerWait
    ) async throws -> ByteBuffer {
        try await collect(try await send(method, path, body, accept: nil, timeout: timeout))
    }

    func collect(_ response: HTTPClientResponse) async throws -> ByteBuffer {
        do {
            return try await response.body.collect(upTo: Connection.answerSizeBytesMax)
        } catch {
            throw Unreachable(node: name, error)
        }
    }

    /// Sends a request, and streams the response.
    func stream(
        _ path: String, method: HTTPMethod = .GET, _ body: (any Encodable & Sendable)? = nil,
        accept: String
    ) async throws -> HTTPClientResponse.Body {
        try await send(
            method, path, body, accept: accept, timeout: silenceMax, silenceMax: silenceMax
        ).body
    }

    /// Posts raw bytes, and streams the response.
    func stream(_ path: String, posting bytes: [UInt8]) async throws -> HTTPClientResponse.Body {
        let type = "application/octet-stream"
        return try await send(
            .POST, path, body: .bytes(ByteBuffer(bytes: bytes)), contentType: type, accept: type,
            timeout: silenceMax, silenceMax: silenceMax
        ).body
    }

    /// Sends raw bytes, and reads the whole response.
    func upload(
        _ method: HTTPMethod, _ path: String, _ body: HTTPClientRequest.Body,
        timeout: Duration = answerWait
    ) async throws -> ByteBuffer {
        try await collect(
            try await send(
                method, path, body: body, contentType: "application/octet-stream", accept: nil,
                timeout: timeout))
    }

    /// Sends a proxied request, and returns the response whatever its status.
    ///
    /// Up to `connectionCountMax` such requests are open at once.
    package func relay(
        _ method: HTTPMethod, _ path: String, headers: HTTPHeaders, body: ByteBuffer?,
        connectionCountMax: Int
    ) async throws -> HTTPClientResponse {
        var request = HTTPClientRequest(url: path)
        (request.method, request.headers) = (method, headers)
        request.body = body.map { .bytes($0) }
        return try await withNode {
            try await $0.exchange(
                request, timeout: silenceMax, silenceMax: silenceMax,
                connectionCountMax: connectionCountMax)
        }
    }

    /// A copy of this connection that keeps retrying during an outage for at least the longest
    /// patience of `tasks`.
    package func following(_ tasks: [TaskView]) -> Connection {
        var patient = self
        patient.patience = tasks.compactMap(\.patienceSeconds).map { .seconds($0) }
            .reduce(patience, max)
        return patient
    }

    func send(
        _ method: HTTPMethod, _ path: String, _ body: (any Encodable & Sendable)?,
        accept: String?, timeout: Duration, silenceMax: Duration? = nil
    ) async throws -> HTTPClientResponse {
        let content = try body.map {
            HTTPClientRequest.Body.bytes(ByteBuffer(bytes: try JSONEncoder().encode($0)))
        }
        return try await send(
            method, path, body: content, contentType: "application/json", accept: accept,
            timeout: timeout, silenceMax: silenceMax)
    }

    private func send(
        _ method: HTTPMethod, _ path: String, body: HTTPClientRequest.Body?,
        contentType: String, accept: String?, timeout: Duration, silenceMax: Duration? = nil
    ) async throws -> HTTPClientResponse {
        var request = HTTPClientRequest(url: path)
        request.method = method
        if let accept { request.headers.add(name: "accept", value: accept) }
        if let lastEventID {
            request.headers.add(name: EventLines.resumeHeader, value: lastEventID)
        }
        if let body {
            request.headers.add(name: "content-type", value: contentType)
            request.body = body
        }
        while true {
            let response = try await withNode {
                try await $0.exchange(request, timeout: timeout, silenceMax: silenceMax)
            }
            if (200..<300).contains(response.status.code) { return response }
            let bytes = (try? await response.body.collect(upTo: 1 << 20)) ?? ByteBuffer()
            guard response.status == .notFound, request.method == .GET, route?.isCatchingUp == true
            else { throw refusal(response.status, bytes) }
            try await Task.sleep(for: .milliseconds(200))
        }
    }

    /// Makes one request, and retries at a second node if the first refused the connection.
    func withNode<Value>(
        isFirstTry: Bool = true, _ request: (Endpoint) async throws -> Value
    ) async throws -> Value {
        let endpoint = try await open()
        do {
            let value = try await request(endpoint)
            route?.note(endpoint, hasAnswered: true)
            return value
        } catch let failure as Unreachable where !Task.isCancelled {
            route?.note(endpoint, hasAnswered: false)
            guard failure.isRefused, isFirstTry, hasAlternatives else { throw failure }
            return try await withNode(isFirstTry: false, request)
        }
    }

    func refusal(_ status: HTTPResponseStatus, _ body: ByteBuffer) -> ServerError {
        let error: ErrorBody? = try? body.decoded()
        return ServerError(
            status: Int(status.code), code: .init(error?.error.code ?? "unknown"),
            message: error?.error.message
                ?? "\(name) responded with \(status); it is not a Magpie node",
            subcode: error?.error.subcode)
    }
}

extension ByteBuffer {
    func decoded<Value: Decodable>() throws -> Value {
        try JSONDecoder().decode(Value.self, from: Data(readableBytesView))
    }
}

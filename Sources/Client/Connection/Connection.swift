import AsyncHTTPClient
import ControlAPI
import FileTrees
import Foundation
import Glibc
import Model
import NIOCore
import NIOHTTP1
import NIOPosix
import NIOSSL

/// One node's HTTP API, over its local socket or TCP.
struct Connection: Sendable {
    /// How people would name the node.
    let name: String
    private let base: String
    /// How a node on another machine is known; `nil` where TLS is not needed.
    private let trust: Login.Trust?
    /// What requests say of themselves; `nil` where no token is needed.
    private let authorization: String?
    /// The user's logins, if nobody chose this node: one of those may be meant.
    private var alternatives: LoginStore?

    /// The largest answer that is read whole, in bytes.
    private static let answerSizeBytesMax = 256 << 20
    /// How long a node may take to answer what it can answer at once.
    static let answerWait: TimeAmount = .seconds(20)
    /// How long a node may be silent in an answer without end before it counts as gone.
    var silenceMax: Duration = .seconds(60)
    /// The event after which event streams resume.
    var lastEventID: String?

    /// Names the node, and finds out how to speak to it; a login that is given counts instead of
    /// what the user's store says.
    ///
    /// - Throws: `InvalidInput` when the node's name can't be one, or there is no login for it.
    init(
        _ wanted: String?, login given: Login? = nil,
        environment: [String: String] = ProcessInfo.processInfo.environment
    ) throws {
        let name: String
        if let wanted {
            name = wanted
        } else if let set = environment["MAGPIE_NODE"], !set.isEmpty {
            name = set
        } else {
            name = "unix:\(LocalSocket.find(environment))"
            alternatives = LoginStore(environment)
        }
        self.name = name
        if let socket = try Connection.socket(of: name) {
            (base, trust, authorization) = (socket, nil, nil)
            return
        }
        let (host, _) = try Connection.hostAndPort(of: name)
        if let login = try given ?? LoginStore(environment)[name] {
            base = "https://\(name)"
            trust = login.trust
            authorization = "Bearer \(login.token)"
        } else {
            guard Connection.isLoopback(host) else {
                let others = LoginStore(environment).advice.map { ". \($0)" } ?? ""
                throw InvalidInput("--node \(name): log in first: client login \(name)\(others)")
            }
            (base, trust, authorization) = ("http://\(name)", nil, nil)
        }
    }

    /// Where the API may speak without TLS, when its node was told to.
    private static func isLoopback(_ host: String) -> Bool {
        host == "localhost" || host == "::1"
            || host.hasPrefix("127.") && host.allSatisfy { $0.isNumber || $0 == "." }
    }

    /// What precedes the paths of a local socket; `nil` when the name means another place.
    private static func socket(of name: String) throws -> String? {
        if name.utf8.starts(with: "unix:".utf8) {
            let path = String(decoding: name.utf8.dropFirst(5), as: UTF8.self)
            guard !path.isEmpty else {
                throw InvalidInput("--node \(name): the socket path is missing")
            }
            guard path.utf8.count < MemoryLayout.size(ofValue: sockaddr_un().sun_path) else {
                throw InvalidInput("--node \(name): the path is too long for a socket")
            }
            let escaped = path.addingPercentEncoding(withAllowedCharacters: .alphanumerics) ?? path
            return "http+unix://\(escaped)"
        }
        return nil
    }

    /// The parts of `HOST:PORT`; an IPv6 address comes without its brackets.
    static func hostAndPort(of name: String) throws -> (host: String, port: Int) {
        let advice = UInt32(name) == nil ? "" : "; to run a task on several nodes, use --nodes"
        let malformed = InvalidInput(
            "--node \(name.isEmpty ? "''" : name): expected HOST:PORT or unix:PATH\(advice)")
        guard let colon = name.lastIndex(of: ":"),
            let port = UInt16(name[name.index(after: colon)...])
        else { throw malformed }
        let host = name[..<colon]
        let isBracketed = host.hasPrefix("[") && host.hasSuffix("]")
        guard !host.isEmpty, isBracketed || !host.contains(":"),
            !host.contains(where: { $0.isWhitespace || "/@?#%".contains($0) })
        else { throw malformed }
        return (isBracketed ? String(host.dropFirst().dropLast()) : String(host), Int(port))
    }

    /// The path of a task that a person named.
    ///
    /// - Throws: `InvalidInput` for what can't be a part of an ID, and would be another path.
    static func task(_ fragment: String) throws -> String {
        let isID = !fragment.isEmpty && fragment.allSatisfy { $0.isHexDigit || $0 == "-" }
        guard isID || MemberID(fragment) != nil else {
            throw InvalidInput(
                "\(fragment.isEmpty ? "''" : fragment) is not a valid task ID; see: client "
                    + "list")
        }
        return APIPaths.task(fragment)
    }

    /// A path with query parameters, whose values are percent-encoded.
    static func path(_ path: String, _ parameters: [(String, String)]) -> String {
        let query = parameters.map { name, value in
            let escaped = value.addingPercentEncoding(withAllowedCharacters: .alphanumerics)
            return "\(name)=\(escaped ?? value)"
        }.joined(separator: "&")
        return query.isEmpty ? path : "\(path)?\(query)"
    }

    /// Asks, and reads the whole answer.
    func ask<Answer: Decodable>(
        _ method: HTTPMethod, _ path: String, _ body: (any Encodable & Sendable)? = nil,
        as type: Answer.Type, timeout: TimeAmount = Connection.answerWait
    ) async throws -> Answer {
        let bytes = try await ask(method, path, body, timeout: timeout)
        return try JSONDecoder().decode(type, from: Data(bytes.readableBytesView))
    }

    @discardableResult
    func ask(
        _ method: HTTPMethod, _ path: String, _ body: (any Encodable & Sendable)? = nil,
        timeout: TimeAmount = Connection.answerWait
    ) async throws -> ByteBuffer {
        try await collect(try await send(method, path, body, accept: nil, timeout: timeout))
    }

    private func collect(_ response: HTTPClientResponse) async throws -> ByteBuffer {
        do {
            return try await response.body.collect(upTo: Connection.answerSizeBytesMax)
        } catch {
            throw Unreachable(node: name, error)
        }
    }

    /// Hands over the tasks in some states, or in all, that are called so, one after the other in order of
    /// submission.
    ///
    /// - Returns: How many tasks were left out for `window`.
    /// - Throws: `Unreachable`, also when only a part of them has come.
    @discardableResult
    func forEachTask(
        in states: [TaskState] = [], _ choice: TaskFilter = TaskFilter(), submitter: String? = nil,
        window: TaskWindow = TaskWindow(), _ take: (TaskView) throws -> Void
    ) async throws -> Int {
        var parameters =
            states.map { ("state", $0.rawValue) } + choice.names.map { ("name", $0) }
            + choice.labels.map { ("label", $0) } + window.parameters
        if let submitter { parameters.append(("submitter", submitter)) }
        let response = try await send(
            .GET, Connection.path(APIPaths.tasks, parameters), nil,
            accept: APIPaths.frames, timeout: Connection.answerWait)
        // A node of an earlier version knows neither names nor windows, and sends all tasks.
        let omittedCount = response.headers.first(name: TaskWindow.omittedHeader).flatMap {
            Int($0)
        }
        var held = omittedCount == nil && !window.isWhole ? TaskWindowFilter<TaskView>(window) : nil
        try await forEachTask(in: response, states) { task in
            guard choice.contains(name: task.name, labels: task.labels ?? []) else { return }
            if held == nil { try take(task) } else { held?.add(task, ended: task.endTime) }
        }
        guard let selection = held?.finish() else { return omittedCount ?? 0 }
        try selection.items.forEach(take)
        return selection.omittedCount
    }

    private func forEachTask(
        in response: HTTPClientResponse, _ states: [TaskState], _ body: (TaskView) throws -> Void
    ) async throws {
        guard response.headers.first(name: "content-type") == APIPaths.frames else {
            // A node of the version before knows neither frames nor states here.
            let bytes = try await collect(response)
            let all = try JSONDecoder().decode(
                [TaskView].self, from: Data(bytes.readableBytesView))
            let names = states.map(\.rawValue)
            for task in all where names.isEmpty || names.contains(task.state) { try body(task) }
            return
        }
        var lines = FrameLines<TaskView>()
        do {
            for try await chunk in response.body {
                for task in try lines.take(chunk.readableBytesView) { try body(task) }
            }
        } catch let error where Unreachable.isBreak(error) {
            throw Unreachable(node: name, error)
        }
    }

    /// Sends a body of any length, and reads the answer.
    func upload<Answer: Decodable>(
        _ path: String, _ source: ImportSource, as type: Answer.Type
    ) async throws -> Answer {
        let response = try await send(
            .POST, path, body: .stream(source, length: .unknown),
            contentType: "application/octet-stream", accept: nil, timeout: ImageCommand.timeMax)
        let bytes = try await response.body.collect(upTo: Connection.answerSizeBytesMax)
        return try JSONDecoder().decode(type, from: Data(bytes.readableBytesView))
    }

    /// Asks, and hands over the answer as it comes.
    func stream(
        _ path: String, method: HTTPMethod = .GET, _ body: (any Encodable & Sendable)? = nil,
        accept: String
    ) async throws -> HTTPClientResponse.Body {
        try await send(
            method, path, body, accept: accept, timeout: TimeAmount(silenceMax),
            silenceMax: silenceMax
        ).body
    }

    /// Sends bytes as they are, and reads the whole answer.
    func post<Answer: Decodable>(
        _ bytes: [UInt8], to path: String, as type: Answer.Type
    ) async throws -> Answer {
        var request = HTTPClientRequest(url: base + path)
        request.method = .POST
        request.headers.add(name: "content-type", value: "application/octet-stream")
        request.body = .bytes(ByteBuffer(bytes: bytes))
        let response = try await execute(request, timeout: Connection.answerWait)
        do {
            let answer = try await response.body.collect(upTo: Connection.answerSizeBytesMax)
            return try JSONDecoder().decode(type, from: Data(answer.readableBytesView))
        } catch let error as DecodingError {
            throw error
        } catch {
            throw Unreachable(node: name, error)
        }
    }

    /// Stores bytes at a path.
    func put(_ bytes: ByteBuffer, to path: String, timeout: TimeAmount) async throws {
        _ = try await collect(
            try await send(
                .PUT, path, body: .bytes(bytes), contentType: "application/octet-stream",
                accept: nil, timeout: timeout))
    }

    /// Sends a proxied request, and returns the response whatever its status.
    ///
    /// Up to `connectionCountMax` such requests are open at once.
    func relay(
        _ method: HTTPMethod, _ path: String, headers: HTTPHeaders, body: ByteBuffer?,
        connectionCountMax: Int
    ) async throws -> HTTPClientResponse {
        var request = HTTPClientRequest(url: base + path)
        (request.method, request.headers) = (method, headers)
        request.body = body.map { .bytes($0) }
        let http = try HTTPClients.client(
            for: name, trust, silenceMax: silenceMax, connectionCountMax: connectionCountMax)
        return try await exchange(request, by: http, timeout: TimeAmount(silenceMax))
    }

    /// Joins a local connection, which lives on `loop`, to a port of a task.
    func forward(
        _ local: SpliceEnd, on loop: any EventLoop, to port: UInt16, of task: String,
        rank: Int? = nil
    ) async throws {
        var request = HTTPRequestHead(
            version: .http1_1, method: .POST,
            uri: APIPaths.path(APIPaths.forward(task, port: port), rank: rank))
        request.headers.add(name: "host", value: name.hasPrefix("unix:") ? "localhost" : name)
        request.headers.add(name: "content-length", value: "0")
        if let authorization { request.headers.add(name: "authorization", value: authorization) }
        var opened: (any NIOCore.Channel)?
        do {
            let channel = try await connect(on: loop)
            opened = channel
            try await loop.flatSubmit { [request] in
                ForwardUpgrade.begin(request, on: channel, joining: local)
            }.get()
        } catch {
            opened?.close(promise: nil)
            guard let refused = error as? ForwardUpgrade.Refused else {
                throw Unreachable(node: name, error)
            }
            throw refusal(refused.status, refused.body)
        }
    }

    /// Opens a connection of its own to the node, inside TLS if the login has that.
    private func connect(on loop: any EventLoop) async throws -> any NIOCore.Channel {
        let bootstrap = ClientBootstrap(group: loop).connectTimeout(HTTPClients.connectWaitMax)
        guard !name.hasPrefix("unix:") else {
            return try await bootstrap.connect(unixDomainSocketPath: String(name.dropFirst(5)))
                .get()
        }
        let (host, port) = try Connection.hostAndPort(of: name)
        guard let trust else { return try await bootstrap.connect(host: host, port: port).get() }
        let context = try HTTPClients.tlsContext(for: name, trust)
        let isAddress = (try? SocketAddress(ipAddress: host, port: port)) != nil
        return try await bootstrap.channelInitializer { channel in
            loop.makeCompletedFuture {
                try channel.pipeline.syncOperations.addHandler(
                    NIOSSLClientHandler(context: context, serverHostname: isAddress ? nil : host))
            }
        }.connect(host: host, port: port).get()
    }

    /// Whether an error is that of a node that may be back soon, for one that restarts.
    static func isAway(_ error: any Error) -> Bool {
        error is Unreachable || (error as? ServerError)?.code == "unavailable"
    }

    private func send(
        _ method: HTTPMethod, _ path: String, _ body: (any Encodable & Sendable)?,
        accept: String?, timeout: TimeAmount, silenceMax: Duration? = nil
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
        contentType: String, accept: String?, timeout: TimeAmount, silenceMax: Duration? = nil
    ) async throws -> HTTPClientResponse {
        var request = HTTPClientRequest(url: base + path)
        request.method = method
        if let accept { request.headers.add(name: "accept", value: accept) }
        if let lastEventID {
            request.headers.add(name: EventLines.resumeHeader, value: lastEventID)
        }
        if let body {
            request.headers.add(name: "content-type", value: contentType)
            request.body = body
        }
        return try await execute(request, timeout: timeout, silenceMax: silenceMax)
    }

    /// How often a Unix socket with a full listen queue is tried again; nothing was sent to it.
    private static let busyRetriesMax = 250
    /// The pause after each try of a task's own socket, whose daemon may be restarting: a minute in all.
    private static let restartPause: Duration = .milliseconds(240)

    private func exchange(
        _ request: HTTPClientRequest, by http: HTTPClient, timeout: TimeAmount
    ) async throws -> HTTPClientResponse {
        do {
            var request = request
            if let authorization {
                request.headers.add(name: "authorization", value: authorization)
            }
            for _ in 0..<Self.busyRetriesMax {
                do {
                    return try await http.execute(request, timeout: timeout)
                } catch let error as IOError where error.errnoCode == EAGAIN {
                    try await Task.sleep(for: .milliseconds(20))
                } catch let error as IOError
                    where name == "unix:\(TaskClient.socket)"
                    && [ENOENT, ECONNREFUSED].contains(error.errnoCode)
                {
                    try await Task.sleep(for: Self.restartPause)
                }
            }
            return try await http.execute(request, timeout: timeout)
        } catch let error as InvalidInput {
            throw error
        } catch {
            var failure = Unreachable(node: name, error)
            if failure.isRefused, let advice = alternatives?.advice {
                failure.remedy = failure.isDenied ? "\(failure.remedy). \(advice)" : advice
            }
            if failure.isRefused, let remedy = LocalSocket.remedyInTask { failure.remedy = remedy }
            throw failure
        }
    }

    private func execute(
        _ request: HTTPClientRequest, timeout: TimeAmount, silenceMax: Duration? = nil
    ) async throws -> HTTPClientResponse {
        let http = try HTTPClients.client(for: name, trust, silenceMax: silenceMax)
        let response = try await exchange(request, by: http, timeout: timeout)
        guard (200..<300).contains(response.status.code) else {
            let bytes = (try? await response.body.collect(upTo: 1 << 20)) ?? ByteBuffer()
            throw refusal(response.status, bytes)
        }
        return response
    }

    private func refusal(_ status: HTTPResponseStatus, _ body: ByteBuffer) -> ServerError {
        let error = try? JSONDecoder().decode(ErrorBody.self, from: Data(body.readableBytesView))
        return ServerError(
            status: Int(status.code), code: error?.error.code ?? "unknown",
            message: error?.error.message
                ?? "\(name) responded with \(status); it is not a Magpie node, or it runs a "
                + "different version", subcode: error?.error.subcode)
    }
}

/// Runs a command's body; its errors become messages for people.
func reporting<Value>(
    code: Int32 = 1, _ body: () async throws -> Value
) async throws -> Value {
    do {
        return try await body()
    } catch let error as Unreachable {
        throw ClientFailure(error.message, code: code)
    } catch let error as ServerError {
        throw ClientFailure(error.message, code: code, refusal: error)
    } catch let error as FileTreeError {
        throw ClientFailure(error.description, code: code)
    } catch let error as InvalidInput {
        throw ClientFailure(error.description, code: code)
    } catch let error as DecodingError {
        throw ClientFailure(
            "cannot decode the node's response; it may run a different version " + "(\(error))",
            code: code)
    }
}

import AsyncHTTPClient
import ControlAPI
import FileTrees
import Foundation
import Model
import NIOCore
import NIOHTTP1

/// A cluster's HTTP API, through one node at a time.
struct Connection: Sendable {
    private enum Target {
        case one(Endpoint)
        case any(NodeRoute)
    }

    private var target: Target
    /// Hears how requests fare, also when they are bound to one node.
    private let route: NodeRoute?

    /// The largest answer that is read whole, in bytes.
    private static let answerSizeBytesMax = 256 << 20
    /// How long a node may take to answer what it can answer at once.
    static let answerWait: TimeAmount = .seconds(20)
    /// How long a node may be silent in an answer without end before it counts as gone.
    var silenceMax: Duration = .seconds(60)
    /// How long a command that follows a task goes on asking when no node answers.
    private(set) var patience = Outage.lengthMax
    /// The event after which event streams resume.
    var lastEventID: String?

    /// Names the nodes, and finds out how to speak to them; a login that is given counts instead of
    /// what the user's store says.
    ///
    /// - Throws: `InvalidInput` when the node's name can't be one, or there is no login for it.
    init(
        _ wanted: String?, login given: Login? = nil,
        environment: [String: String] = ProcessInfo.processInfo.environment
    ) throws {
        let endpoints = try NodeList.endpoints(wanted, login: given, environment)
        route = NodeRoute.over(endpoints, environment)
        target = route.map(Target.any) ?? .one(endpoints[0])
    }

    init(to endpoint: Endpoint) { (target, route) = (.one(endpoint), nil) }

    /// How people would name the node that was used last.
    var name: String { latest.name }

    /// Whether that node sees this machine's files.
    var isOnThisMachine: Bool { latest.isOnThisMachine }

    /// Whether another node may take over.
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
    func open() async throws -> Endpoint {
        guard case .any(let route) = target else { return latest }
        return try await route.endpoint()
    }

    /// A connection that stays with the present node, for a session that only this node knows.
    func pinned() async throws -> Connection {
        var pinned = self
        pinned.target = .one(try await open())
        return pinned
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
        window: TaskWindow = TaskWindow(), isUnfetched: Bool = false,
        _ take: (TaskView) throws -> Void
    ) async throws -> Int {
        var parameters =
            states.map { ("state", $0.rawValue) } + choice.names.map { ("name", $0) }
            + choice.labels.map { ("label", $0) } + window.parameters
        if let submitter { parameters.append(("submitter", submitter)) }
        if isUnfetched { parameters.append(("unfetched", "true")) }
        let response = try await send(
            .GET, Connection.path(APIPaths.tasks, parameters), nil,
            accept: APIPaths.frames, timeout: Connection.answerWait)
        // A node of an earlier version knows neither names nor windows, and sends all tasks.
        let omittedCount = response.headers.first(name: TaskWindow.omittedHeader).flatMap {
            Int($0)
        }
        var held = omittedCount == nil && !window.isWhole ? TaskWindowFilter<TaskView>(window) : nil
        try await forEachTask(in: response, states) { task in
            guard !isUnfetched || task.keptUntil != nil else {
                throw InvalidInput(upgradeAdvice(for: "tell which results were fetched"))
            }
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
        var request = HTTPClientRequest(url: path)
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
        var request = HTTPClientRequest(url: path)
        (request.method, request.headers) = (method, headers)
        request.body = body.map { .bytes($0) }
        return try await withNode {
            try await $0.exchange(
                request, timeout: TimeAmount(silenceMax), silenceMax: silenceMax,
                connectionCountMax: connectionCountMax)
        }
    }

    /// Joins a local connection, which lives on `loop`, to a port of a task.
    func forward(
        _ local: SpliceEnd, on loop: any EventLoop, to port: UInt16, of task: String,
        rank: Int? = nil
    ) async throws {
        let path = APIPaths.path(APIPaths.forward(task, port: port), rank: rank)
        do {
            try await withNode { try await $0.upgrade(path, joining: local, on: loop) }
        } catch let refused as ForwardUpgrade.Refused {
            throw refusal(refused.status, refused.body)
        }
    }

    /// The same connection for following these tasks, which may outlast an outage by pausing.
    func following(_ tasks: [TaskView]) -> Connection {
        var patient = self
        patient.patience = tasks.compactMap(\.patienceSeconds).map { .seconds($0) }
            .reduce(patience, max)
        return patient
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
        return try await execute(request, timeout: timeout, silenceMax: silenceMax)
    }

    /// Makes one request, at a second node if the first has certainly not got it.
    private func withNode<Value>(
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

    private func execute(
        _ request: HTTPClientRequest, timeout: TimeAmount, silenceMax: Duration? = nil
    ) async throws -> HTTPClientResponse {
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

import OperatingSystem
import AsyncHTTPClient
import ControlAPI
import Foundation
import Glibc
import NIOCore
import NIOHTTP1
import NodeIO

/// A client for the Unix socket of a running daemon, used by the daemon's own subcommands.
///
/// Every call throws `StartFailure` with the daemon's error message, or with the reason why the daemon
/// could not be reached.
struct LocalAPI {
    let dataDirectory: String
    /// A socket path to use instead of the data directory's socket.
    var socket: String?

    /// The longest path of a Unix socket, including the terminating zero byte.
    static let socketPathSizeBytesMax = MemoryLayout.size(ofValue: sockaddr_un().sun_path)
    /// The largest response; far more than the longest token list.
    private static let responseSizeBytesMax = 64 << 20

    // MARK: Join tokens

    /// Creates a join token that admits `uses` nodes, or any number if `nil`.
    func token(lifetime: String, uses: Int64?) async throws -> TokenView {
        let body = TokenRequest(lifetimeSeconds: try LocalAPI.seconds(lifetime), uses: uses)
        return try decode(await send(.POST, APIPaths.tokens, JSONEncoder().encode(body)))
    }

    func tokens() async throws -> [TokenStatusView] {
        try decode(await send(.GET, APIPaths.tokens))
    }

    func revokeToken(_ name: String) async throws {
        try await send(.POST, "\(APIPaths.tokens)/\(name)/revoke")
    }

    // MARK: API tokens

    /// Creates an API token.
    func apiToken(_ role: APIRole, name: String? = nil, lifetime: String) async throws
        -> APITokenView
    {
        let body = APITokenRequest(
            role: role, lifetimeSeconds: try LocalAPI.seconds(lifetime), name: name)
        return try decode(await send(.POST, APIPaths.apiTokens, JSONEncoder().encode(body)))
    }

    func apiTokens() async throws -> [APITokenStatusView] {
        try decode(await send(.GET, APIPaths.apiTokens))
    }

    func revokeAPIToken(_ name: String) async throws {
        try await send(.POST, "\(APIPaths.apiTokens)/\(name)/revoke")
    }

    // MARK: Tasks

    func removeSchedule(_ id: String) async throws {
        try await send(.DELETE, APIPaths.schedule(id))
    }

    /// Cancels all of a submitter's tasks; returns their IDs.
    func cancelTasks(of submitter: String) async throws -> [String] {
        let body = try JSONEncoder().encode(CancelRequest(submitter: submitter))
        return try await send(.POST, APIPaths.bulkCancel, body).split(separator: 10)
            .flatMap { (try decode($0) as CancelFrame).ids ?? [] }
    }

    // MARK: The node

    func get(_ path: String) async throws -> Data { try await send(.GET, path) }

    func read<Value: Decodable>(_ path: String) async throws -> Value {
        try decode(await get(path))
    }

    func leave() async throws { try await send(.POST, APIPaths.leave) }

    func evict(_ node: String) async throws {
        try await send(
            .POST, "\(APIPaths.nodes)/\(node)/evict",
            JSONEncoder().encode(EvictRequest(cascade: false)))
    }

    func rotateKey() async throws { try await send(.POST, APIPaths.keyRotation) }

    /// Forces a new quorum.
    func recoverLock() async throws -> RecoveryView {
        try decode(await send(.POST, APIPaths.lockRecovery))
    }

    // MARK: Requests

    private static func seconds(_ lifetime: String) throws -> Int64 {
        do {
            return Int64(try Quantities.seconds(lifetime))
        } catch {
            throw StartFailure("--ttl \(lifetime): expected a duration such as 30m or 24h")
        }
    }

    private func decode<Value: Decodable>(_ body: Data) throws -> Value {
        try JSONDecoder().decode(Value.self, from: body)
    }

    /// Sends one request and returns the body of a successful response.
    @discardableResult
    private func send(_ method: HTTPMethod, _ path: String, _ body: Data? = nil) async throws
        -> Data
    {
        var request = HTTPClientRequest(url: try url(path))
        request.method = method
        if let body {
            request.headers.add(name: "content-type", value: "application/json")
            request.body = .bytes(ByteBuffer(bytes: body))
        }
        let status: HTTPResponseStatus
        let response: Data
        do {
            (status, response) = try await LocalAPI.execute(request)
        } catch {
            throw failure(error)
        }
        guard (200..<300).contains(status.code) else {
            let refusal: ErrorBody? = try? decode(response)
            throw StartFailure(
                refusal?.error.message ?? "the daemon responded with HTTP status \(status.code)")
        }
        return response
    }

    private func url(_ path: String) throws -> String {
        let socket = socket ?? DataDirectory.socket(in: dataDirectory)
        guard socket.utf8.count < LocalAPI.socketPathSizeBytesMax,
            let host = socket.addingPercentEncoding(withAllowedCharacters: .alphanumerics)
        else {
            throw StartFailure("--data-dir \(dataDirectory): the path is too long for a socket")
        }
        return "http+unix://\(host)\(path)"
    }

    private static func execute(_ request: HTTPClientRequest) async throws -> (
        HTTPResponseStatus, Data
    ) {
        var configuration = HTTPClient.Configuration()
        // Do not retry, so that a missing daemon is reported at once.
        configuration.connectionPool.retryConnectionEstablishment = false
        return try await HTTPClient.withHTTPClient(configuration: configuration) { client in
            // No deadline: `leave` waits for tasks to stop, and `rotate-key` for a quorum.
            let response = try await client.execute(request, deadline: .distantFuture)
            let body = try await response.body.collect(upTo: responseSizeBytesMax)
            return (response.status, Data(body.readableBytesView))
        }
    }

    private func failure(_ error: any Error) -> StartFailure {
        guard let code = (error as? IOError)?.errnoCode, code != ECONNRESET, code != EPIPE else {
            return StartFailure(
                "the daemon did not complete its response (\(error)); it may be shutting down, "
                    + "so check its log")
        }
        let remedy =
            switch code {
            case EACCES: "run this command as the daemon's user"
            case EAGAIN: "it has too many connections; try again"
            default: "start it with 'daemon start', or pass its directory with --data-dir"
            }
        return StartFailure(
            "--data-dir \(dataDirectory): could not connect to the daemon "
                + "(\(errorText(code))); \(remedy)")
    }
}

import AsyncHTTPClient
import ControlAPI
import Foundation
import Glibc
import Model
import NIOCore
import NIOHTTP1
import NIOPosix
import NIOSSL
import Splice

/// The transport to one node's API: a Unix socket, ssh or TCP.
///
/// Each endpoint holds its own node's token, so a token is never sent to another node.
package struct Endpoint: Sendable {
    /// The node's display name.
    package let name: String
    private(set) var tunnel: SSHTunnel?
    /// The saved logins to suggest if connecting fails and the user did not choose this node.
    var alternatives: LoginStore?
    /// The node's token and TLS trust; `nil` if neither is needed.
    private var login: Login?
    private let version = VersionCheck()

    /// How often to retry connecting to a Unix socket whose listen queue is full; retrying is safe,
    /// since nothing has been sent.
    static let busyRetriesMax = 250
    static let busyPause: Duration = .milliseconds(20)
    /// The delay between retries of a request on a head job's socket while the daemon restarts;
    /// retrying stops after a minute.
    private static let restartPause: Duration = .milliseconds(240)

    /// Parses a node's name: `unix:PATH`, `ssh://HOST` or `HOST:PORT`.
    ///
    /// - Throws: `InvalidInput` if the name is invalid, or has no login.
    init(_ name: String, login given: Login?, _ logins: LoginStore) throws {
        self.name = name
        if let path = Self.socketPath(of: name) {
            guard !path.isEmpty else {
                throw InvalidInput("--node \(name): the socket path is missing")
            }
            guard path.utf8.count < MemoryLayout.size(ofValue: sockaddr_un().sun_path) else {
                throw InvalidInput("--node \(name): the path is too long for a socket")
            }
        } else if name.hasPrefix(SSHHost.scheme) {
            do { tunnel = SSHTunnel(to: try SSHHost(name)) } catch {
                throw InvalidInput("--node \(name): \(error.description)")
            }
        } else {
            let (host, _) = try Self.hostAndPort(of: name)
            login = try given ?? logins[name]
            guard login != nil || Self.isLoopback(host) else {
                let others = logins.advice.map { ". \($0)" } ?? ""
                throw InvalidInput("--node \(name): log in first: client login \(name)\(others)")
            }
        }
    }

    /// The path in `unix:PATH`; `nil` for any other form of name.
    static func socketPath(of name: String) -> String? {
        guard name.utf8.starts(with: "unix:".utf8) else { return nil }
        return String(decoding: name.utf8.dropFirst(5), as: UTF8.self)
    }

    /// The parts of `HOST:PORT`; an IPv6 address comes without its brackets.
    package static func hostAndPort(of name: String) throws -> (host: String, port: Int) {
        let advice = UInt32(name) == nil ? "" : "; to run a task on several nodes, use --nodes"
        let malformed = InvalidInput(
            "--node \(name.isEmpty ? "''" : name): expected ssh://HOST, HOST:PORT or unix:PATH"
                + advice)
        guard let colon = name.lastIndex(of: ":"),
            let port = UInt16(name[name.index(after: colon)...])
        else { throw malformed }
        let host = name[..<colon]
        let isBracketed = host.hasPrefix("[") && host.hasSuffix("]")
        guard !host.isEmpty, isBracketed || !host.contains(":"),
            !host.contains(where: { $0.isWhitespace || "/@?#%,".contains($0) })
        else { throw malformed }
        return (isBracketed ? String(host.dropFirst().dropLast()) : String(host), Int(port))
    }

    /// Whether the node sees this machine's files.
    package var isOnThisMachine: Bool { Self.socketPath(of: name) != nil }

    /// Sends a request whose URL is only a path, and returns the response whatever its status.
    ///
    /// - Throws: `Unreachable`, also if the node's release is too far from this client's.
    func exchange(
        _ request: HTTPClientRequest, timeout: Duration, silenceMax: Duration?,
        connectionCountMax: Int? = nil
    ) async throws -> HTTPClientResponse {
        let response = try await send(
            request, timeout: timeout, silenceMax: silenceMax,
            connectionCountMax: connectionCountMax)
        try await version.check(response, to: request, from: name) {
            // Use a pool of its own: responses that wait for this one may fill the usual pool.
            try await send(
                HTTPClientRequest(url: APIPaths.description), timeout: Connection.answerWait,
                silenceMax: Connection.answerWait, connectionCountMax: 1)
        }
        return response
    }

    private func send(
        _ request: HTTPClientRequest, timeout: Duration, silenceMax: Duration?,
        connectionCountMax: Int?
    ) async throws -> HTTPClientResponse {
        let http = try HTTPClients.client(
            for: name, login?.trust, silenceMax: silenceMax, connectionCountMax: connectionCountMax)
        do {
            var request = request
            request.url = base + request.url
            request.headers.add(name: APIPaths.versionHeader, value: SoftwareVersion.text)
            if let authorization {
                request.headers.add(name: "authorization", value: authorization)
            }
            for _ in 0..<Self.busyRetriesMax {
                do {
                    return try await http.execute(request, timeout: TimeAmount(timeout))
                } catch let error as IOError where error.errnoCode == EAGAIN {
                    try await Task.sleep(for: Self.busyPause)
                } catch let error where isRestart(error, of: request) {
                    try await Task.sleep(for: Self.restartPause)
                }
            }
            return try await http.execute(request, timeout: TimeAmount(timeout))
        } catch let error as InvalidInput {
            throw error
        } catch {
            var failure = Unreachable(node: name, error)
            if failure.isRefused, let advice = alternatives?.advice {
                failure.remedy = failure.isDenied ? "\(failure.remedy). \(advice)" : advice
            }
            if failure.isRefused, let remedy = LocalSocket.remedyInTask(for: name) {
                failure.remedy = remedy
            }
            throw failure
        }
    }

    /// Whether the daemon behind a task's own socket is down, and the request is safe to retry.
    private func isRestart(_ error: any Error, of request: HTTPClientRequest) -> Bool {
        guard name == "unix:\(TaskClient.socket)" else { return false }
        let code = (error as? IOError)?.errnoCode
        let isCut =
            [ECONNRESET, EPIPE].contains(code) || error is ChannelError
            || error as? HTTPClientError == .remoteConnectionClosed
        return [ENOENT, ECONNREFUSED].contains(code) || isCut && request.method == .GET
    }

    /// Sends an HTTP upgrade request for `path`, and splices the upgraded connection to `local`,
    /// whose event loop is `loop`.
    ///
    /// - Throws: `ForwardUpgrade.Refused` or `Unreachable`.
    func upgrade(_ path: String, joining local: SpliceEnd, on loop: any EventLoop) async throws {
        var request = HTTPRequestHead(version: .http1_1, method: .POST, uri: path)
        request.headers.add(name: "host", value: socket == nil ? name : "localhost")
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
            throw error is ForwardUpgrade.Refused ? error : Unreachable(node: name, error)
        }
    }

    private var socket: String? { tunnel?.socketPath ?? Self.socketPath(of: name) }

    private var authorization: String? { login.map { "Bearer \($0.token)" } }

    private var base: String {
        guard let socket else { return "\(login == nil ? "http" : "https")://\(name)" }
        let escaped = socket.addingPercentEncoding(withAllowedCharacters: .alphanumerics)
        return "http+unix://\(escaped ?? socket)"
    }

    /// Opens a dedicated connection to the node, with TLS if there is a login.
    private func connect(on loop: any EventLoop) async throws -> any NIOCore.Channel {
        let bootstrap = ClientBootstrap(group: loop).connectTimeout(HTTPClients.connectWaitMax)
        if let socket { return try await bootstrap.connect(unixDomainSocketPath: socket).get() }
        let (host, port) = try Self.hostAndPort(of: name)
        guard let trust = login?.trust else {
            return try await bootstrap.connect(host: host, port: port).get()
        }
        let context = try HTTPClients.tlsContext(for: name, trust)
        let isAddress = (try? SocketAddress(ipAddress: host, port: port)) != nil
        return try await bootstrap.channelInitializer { channel in
            loop.makeCompletedFuture {
                try channel.pipeline.syncOperations.addHandler(
                    NIOSSLClientHandler(context: context, serverHostname: isAddress ? nil : host))
            }
        }.connect(host: host, port: port).get()
    }

    /// Whether a host is loopback, where a node may be configured to serve without TLS.
    private static func isLoopback(_ host: String) -> Bool {
        host == "localhost" || host == "::1"
            || host.hasPrefix("127.") && host.allSatisfy { $0.isNumber || $0 == "." }
    }
}

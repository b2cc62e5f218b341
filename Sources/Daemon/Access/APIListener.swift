import ControlAPI
import Hummingbird
import Model
import NIOCore
import NodeIO
import Runner

/// The kind of socket on which requests arrive, which decides how they are authorized.
enum APIListener: Sendable {
    /// The local socket: anyone who can open the file has full access.
    case socket
    /// The local socket for a Unix group, whose users have the role `user`.
    case userSocket(UserSocket)
    /// Loopback without TLS, by the operator's choice: every local program has full access, except
    /// web pages.
    case openLoopback
    /// TLS: a request has the role of its token.
    case tls(APICertificate)
    /// A container's socket, whose callers act as the task's submitter, with the role `user`.
    case task(TaskSocket)

    /// Identifies a request's caller, without authorizing the request.
    func caller(
        of request: Request, _ context: RoutingContext, _ tokens: APITokenService,
        _ names: UserNames
    ) async throws -> Caller {
        switch self {
        case .openLoopback:
            return .loopback
        case .tls:
            let record = try tokens.holder(request.headers[.authorization], from: context.source)
            return Caller(name: record.name, role: record.role, token: record)
        case .userSocket(let socket):
            return try await socket.caller(try await context.peer(), names)
        case .task(let socket):
            return try await socket.caller()
        case .socket:
            let peer = try await context.peer()
            // Undo the rootless UID mapping: UID 0 is the daemon's user, and any other UID must be
            // the host's root.
            let user = RootlessUser.current.map { peer.user == 0 ? $0.hostUser : 0 } ?? peer.user
            return Caller(name: try await names.name(ofUser: user), role: .admin)
        }
    }
}

/// The router's per-request context: the request's origin.
struct RoutingContext: RequestContext {
    var coreContext: CoreRequestContextStorage
    /// The client's IP address (for IPv6, its network); `nil` on a local socket.
    let source: PeerAddress?
    /// The request's connection.
    let connection: any NIOCore.Channel

    init(source: Source) {
        coreContext = .init(source: source)
        connection = source.channel
        self.source = source.channel.remoteAddress.flatMap { PeerAddress($0)?.source }
    }

    /// The process at the other end of a local socket.
    func peer() async throws -> PeerCredentials {
        let peer = try await connection.eventLoop.submit { [connection] in
            PeerCredentials.read(from: connection)
        }.get()
        guard let peer else {
            throw AccessDenied.forbidden(
                "could not identify the user of this connection; try again")
        }
        return peer
    }
}

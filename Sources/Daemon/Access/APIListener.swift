import ControlAPI
import HTTPTypes
import Hummingbird
import Model
import NIOCore
import NodeIO

/// The kind of socket on which requests arrive, which decides how they are authorized.
enum APIListener: Sendable {
    /// The local socket: anyone who can open the file has full access.
    case socket
    /// Loopback without TLS, by the operator's choice: every local program has full access, except
    /// web pages.
    case openLoopback
    /// TLS: a request has the role of its token.
    case tls(APICertificate)

    /// Rejects a request that needs a higher role than its sender has.
    ///
    /// - Returns: The sender's role and token; `nil` for a route that needs no role.
    func admit(
        _ request: Request, from source: PeerAddress?, needs role: APIRole?,
        _ service: APITokenService
    ) throws(AccessDenied) -> AccessView? {
        guard case .tls = self else { return AccessView(role: .admin) }
        guard let role else { return nil }
        let record = try service.holder(request.headers[.authorization], from: source)
        guard record.role >= role else { throw .tooLittle(record, needs: role) }
        return AccessView(role: record.role, token: record.name, expires: "\(record.expiry)")
    }
}

/// What belongs to one request: where it comes from.
struct APIContext: RequestContext {
    var coreContext: CoreRequestContextStorage
    /// Without its port; of IPv6 the network; `nil` on the local socket.
    let source: PeerAddress?
    /// The connection on which it arrived.
    let connection: any NIOCore.Channel

    init(source: Source) {
        coreContext = .init(source: source)
        connection = source.channel
        self.source = source.channel.remoteAddress.flatMap { PeerAddress($0)?.source }
    }
}

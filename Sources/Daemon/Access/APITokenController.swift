import ControlAPI
import Hummingbird

/// Serves the routes that create, list and revoke API tokens.
struct APITokenController: Sendable {
    /// The node's TLS address and certificate fingerprint.
    typealias Endpoint = (address: String, fingerprint: String)

    private let tokens: APITokenService
    private let tls: Endpoint?

    init(_ tokens: APITokenService, _ tls: Endpoint?) {
        (self.tokens, self.tls) = (tokens, tls)
    }

    func list(_: APIContext) throws -> Response {
        try .json(
            tokens.records(at: NodeDriver.wallTime).map {
                APITokenStatusView(
                    name: $0.name, id: $0.id, role: $0.role, expires: "\($0.expiry)",
                    revoked: $0.isRevoked)
            })
    }

    func create(_ context: APIContext) async throws -> Response {
        let wish: APITokenRequest = try await context.decode()
        let lifetime = Duration.seconds(min(max(wish.lifetimeSeconds, 0), 1 << 40))
        let (text, record) = try tokens.make(wish.role, name: wish.name, lifetime: lifetime)
        context.audit.note([
            ("id", record.id), ("name", record.name), ("grants", record.role.rawValue),
        ])
        return try .json(
            APITokenView(
                token: text, name: record.name, id: record.id, address: tls?.address,
                fingerprint: tls?.fingerprint))
    }

    func revoke(_ context: APIContext) throws -> Response {
        try tokens.revoke(context.id.replacing("%40", with: "@"))
        return .accepted
    }
}

/// A request for an API token.
package struct APITokenRequest: Codable, Hashable, Sendable {
    /// The token's role.
    package var role: APIRole
    /// The token's lifetime in seconds.
    package var lifetimeSeconds: Int64
    /// The submitter name; `nil` to use the token's ID.
    package var name: String?

    enum CodingKeys: String, CodingKey, CaseIterable {
        case role, name
        case lifetimeSeconds = "lifetime_seconds"
    }

    package init(role: APIRole, lifetimeSeconds: Int64, name: String? = nil) {
        self.name = name
        self.role = role
        self.lifetimeSeconds = lifetimeSeconds
    }
}

/// A new API token, which is shown only once.
package struct APITokenView: Codable, Hashable, Sendable {
    /// The secret bearer token.
    package var token: String
    /// The submitter name: the token's name, or else its ID.
    package var name: String
    /// Distinguishes tokens with the same name.
    package var id: String
    /// The node's TLS API address, if any.
    package var address: String?
    /// The fingerprint of the node's TLS certificate.
    package var fingerprint: String?

    package init(
        token: String, name: String, id: String, address: String?, fingerprint: String?
    ) {
        self.id = id
        self.token = token
        self.name = name
        self.address = address
        self.fingerprint = fingerprint
    }
}

/// An API token's status on the issuing node.
package struct APITokenStatusView: Codable, Hashable, Sendable {
    /// The submitter name: the token's name, or else its ID.
    package var name: String
    /// Distinguishes tokens with the same name.
    package var id: String
    /// The token's role.
    package var role: APIRole
    /// The expiry, as RFC 3339.
    package var expires: String
    /// Whether the token was revoked.
    package var revoked: Bool

    package init(name: String, id: String, role: APIRole, expires: String, revoked: Bool) {
        self.id = id
        self.name = name
        self.role = role
        self.expires = expires
        self.revoked = revoked
    }
}

/// The caller's identity and permissions.
package struct AccessView: Codable, Hashable, Sendable {
    /// The caller's role.
    package var role: APIRole
    /// The caller's submitter name.
    package var name: String
    /// The name of the caller's token, if one was used.
    package var token: String?
    /// The token's expiry, as RFC 3339.
    package var expires: String?
    /// The folders that the answering node shares with others.
    package var sharedDirs: [String] = []
    /// Whether the node allows host networking.
    package var hostNetwork = false
    /// Whether every node supports `--with-client`; the client of 0.8.0 reads it.
    package var withClient: Bool?
    /// Whether `--node-admin` names the caller; absent if not.
    package var nodeAdmin: Bool?

    enum CodingKeys: String, CodingKey {
        case role, name, token, expires
        case sharedDirs = "shared_dirs"
        case hostNetwork = "host_network"
        case withClient = "with_client"
        case nodeAdmin = "node_admin"
    }

    package init(role: APIRole, name: String, token: String? = nil, expires: String? = nil) {
        self.name = name
        self.role = role
        self.token = token
        self.expires = expires
    }
}

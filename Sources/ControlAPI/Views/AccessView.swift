/// A request for an API token.
package struct APITokenRequest: Codable, Hashable, Sendable {
    /// What its holder may do.
    package var role: APIRole
    /// How long it is to live, in seconds.
    package var lifetimeSeconds: Int64
    /// The submitter that its holder acts as; `nil` for the token's own ID.
    package var name: String?

    enum CodingKeys: String, CodingKey, CaseIterable {
        case role, name
        case lifetimeSeconds = "lifetime_seconds"
    }

    /// Makes a request.
    package init(role: APIRole, lifetimeSeconds: Int64, name: String? = nil) {
        self.name = name
        self.role = role
        self.lifetimeSeconds = lifetimeSeconds
    }
}

/// An API token as the API shows it, once.
package struct APITokenView: Codable, Hashable, Sendable {
    /// The token's text: whoever has it may do what its role may.
    package var token: String
    /// The submitter that its holder acts as: the name that it was given, or else its ID.
    package var name: String
    /// What tells it from other tokens of that name; `nil` from an older node.
    package var id: String?
    /// Where the node's API speaks TLS, if it does.
    package var address: String?
    /// The fingerprint of the certificate that it shows there.
    package var fingerprint: String?

    /// Makes a view.
    package init(
        token: String, name: String, id: String? = nil, address: String?, fingerprint: String?
    ) {
        self.id = id
        self.token = token
        self.name = name
        self.address = address
        self.fingerprint = fingerprint
    }
}

/// What a node knows of an API token that it has made.
package struct APITokenStatusView: Codable, Hashable, Sendable {
    /// The submitter that its holder acts as: the name that it was given, or else its ID.
    package var name: String
    /// What tells it from other tokens of that name; `nil` from an older node.
    package var id: String?
    /// What its holder may do.
    package var role: APIRole
    /// When it expires, as RFC 3339.
    package var expires: String
    /// Whether it was taken back.
    package var revoked: Bool

    /// Makes a view.
    package init(name: String, id: String? = nil, role: APIRole, expires: String, revoked: Bool) {
        self.id = id
        self.name = name
        self.role = role
        self.expires = expires
        self.revoked = revoked
    }
}

/// What whoever asks may do.
package struct AccessView: Codable, Hashable, Sendable {
    /// Its role.
    package var role: APIRole
    /// The submitter that its tasks record; `nil` from an older node.
    package var name: String?
    /// The name of its token; left out where none is needed.
    package var token: String?
    /// When that expires, as RFC 3339.
    package var expires: String?
    /// The folders that the answering node shares with others; `nil` from an older node.
    package var sharedDirs: [String]?
    /// Whether that node allows tasks its own network; `nil` from an older node.
    package var hostNetwork: Bool?
    /// Whether every member can give a task the client; `nil` from an older node.
    package var withClient: Bool?

    enum CodingKeys: String, CodingKey {
        case role, name, token, expires
        case sharedDirs = "shared_dirs"
        case hostNetwork = "host_network"
        case withClient = "with_client"
    }

    /// Makes a view.
    package init(role: APIRole, name: String? = nil, token: String? = nil, expires: String? = nil) {
        self.name = name
        self.role = role
        self.token = token
        self.expires = expires
    }
}

/// Why a stream, or a frame on one, was rejected.
package enum StreamRefusal: String, Hashable, Sendable, CaseIterable {
    /// The first bytes were not TLS.
    case plaintext = "plaintext"
    /// Too many handshakes were begun in a second, by this source or by all.
    case tooManyHandshakes = "handshake rate"
    /// The handshake was dropped to make room for another.
    case displaced = "displaced"
    /// The handshake took too long.
    case slowHandshake = "handshake timeout"
    /// The TLS handshake failed: an unsupported version, no certificate, or a bad signature.
    case failedHandshake = "handshake failed"
    /// The peer authenticated with a key that is not the expected node's.
    case otherKey = "other key"
    /// The peer uses TLS, but not the expected node protocol (ALPN).
    case otherProtocol = "other protocol"
    /// A non-member opened a blob connection.
    case notMember = "not a member"
    /// The connection limit was reached, in total or for this key.
    case tooManyConnections = "too many connections"
    /// An unauthenticated peer timed out, or was dropped to make room.
    case unauthenticatedEnded = "stranger ended"
    /// Nothing was received for so long that the peer must be gone.
    case silent = "silent"
    /// A frame has an invalid length.
    case badFrame = "bad frame"
    /// A frame's sender does not match its connection's key.
    case foreignFrame = "foreign frame"
}

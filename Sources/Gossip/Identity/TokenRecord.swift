package import Model

/// What the member that made a token keeps of it: everything but its secret.
package struct TokenRecord: Hashable, Sendable {
    /// The token's public key.
    package var tokenKey: PublicKey
    /// When it expires, by this node's wall clock.
    package var expiry: WallTime
    /// How many nodes it lets in; `nil` for any number.
    package var usesMax: UInt32?
    /// Whether it was taken back.
    package var isRevoked = false

    /// What people call the token by, which gives nothing of its secret away.
    package var name: String { TokenRecord.name(of: tokenKey) }

    static func name(of tokenKey: PublicKey) -> String {
        String("\(tokenKey.id)".prefix(nameSizeBytes))
    }

    /// How many hexadecimal digits a token's name has.
    package static let nameSizeBytes = 12
}

extension TokenRecord: WireCodable {
    /// Writes all fields; the bound of its uses is one more than it says, 0 for none.
    package func encode(into writer: inout ByteWriter) {
        tokenKey.encode(into: &writer)
        expiry.encode(into: &writer)
        writer.varint(usesMax.map { UInt64($0) + 1 } ?? 0)
        writer.bool(isRevoked)
    }

    /// Reads all fields.
    package init(from reader: inout ByteReader) throws(CodecError) {
        tokenKey = try PublicKey(from: &reader)
        expiry = try WallTime(from: &reader)
        let uses = try reader.varint()
        guard uses <= UInt64(UInt32.max) + 1 else { throw .outOfBounds }
        usesMax = uses == 0 ? nil : UInt32(uses - 1)
        isRevoked = try reader.bool()
    }
}

/// A token that was just made, and what must be on disk before anybody is told of it.
package struct IssuedToken: Sendable {
    /// The token; its secret is kept nowhere.
    package var token: JoinToken
    /// The name by which it is taken back.
    package var name: String
    /// What this node keeps of it.
    package var rows: [DurableWrite]
}

/// A token as the member that made it sees it.
package struct TokenStatus: Hashable, Sendable {
    /// What is kept of it.
    package var record: TokenRecord
    /// How many nodes it has let in, as far as this node has heard.
    package var uses: Int
}

/// Why no token was made or taken back.
package enum TokenFailure: Error, Hashable, Sendable {
    /// This node does not belong to a cluster.
    case notMember
    /// As many of this node's tokens are good as can be; take some back.
    case tooMany
    /// None of this node's tokens is called so.
    case unknown
    /// Several are.
    case ambiguous
}

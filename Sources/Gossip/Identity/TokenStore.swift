import Model

/// The join tokens that this node has issued and that may still be valid.
///
/// Only a token's issuer admits nodes with it, so this store alone enforces use limits and
/// revocation, and an unknown token admits nobody. Uses are counted from the admissions in the key
/// ring, which every member stores, so the count survives the loss of this disk.
struct TokenStore: Sendable {
    private var records: [PublicKey: TokenRecord] = [:]
    private var issuedCount: UInt64 = 0

    /// The most unexpired tokens of one node.
    static let tokensMax = 4_096

    /// Restores the store from the records on disk.
    init(_ restored: [TokenRecord] = []) {
        for record in restored.prefix(TokenStore.tokensMax) { records[record.tokenKey] = record }
    }

    /// Issues a token, and forgets the expired ones.
    ///
    /// - Throws: `notMember` or `tooMany`; no token is issued then.
    mutating func issue(
        lifetime: Duration, usesMax: UInt32?, at wall: WallTime, identity: Identity,
        context: inout NodeContext
    ) throws(TokenFailure) -> IssuedToken {
        guard let cluster = identity.cluster else { throw .notMember }
        var rows = forgetExpired(at: wall).map(MembershipRows.forgetToken)
        guard records.count < TokenStore.tokensMax else { throw .tooMany }
        // Derive the token's seed: unique by boot ID and counter, and secret by the node's key.
        issuedCount += 1
        var label = ByteWriter()
        label.raw("token".utf8)
        context.boot.encode(into: &label)
        label.varint(issuedCount)
        label.fixed64(context.random.next())
        let token = JoinToken(
            cluster: cluster, inviter: identity.key, seed: identity.key.derive(label.bytes),
            expiry: wall + lifetime, scheme: identity.scheme)
        let record = TokenRecord(
            tokenKey: token.invitation.tokenKey, expiry: token.invitation.expiry, usesMax: usesMax)
        records[record.tokenKey] = record
        rows.append(MembershipRows.token(record))
        return IssuedToken(token: token, name: record.name, rows: rows)
    }

    /// Revokes the token with this name or unique prefix; returns the row to persist.
    ///
    /// - Throws: `unknown` or `ambiguous`; state is unchanged.
    mutating func revoke(_ name: String) throws(TokenFailure) -> DurableWrite {
        let found = sorted.filter { $0.name.hasPrefix(name) }
        guard var record = found.first, !name.isEmpty else { throw .unknown }
        guard found.count == 1 else { throw .ambiguous }
        record.isRevoked = true
        records[record.tokenKey] = record
        return MembershipRows.token(record)
    }

    /// The unexpired tokens, earliest expiry first.
    func statuses(at wall: WallTime, identity: Identity) -> [TokenStatus] {
        sorted.filter { $0.expiry > wall }.map {
            TokenStatus(record: $0, uses: identity.ring?.uses[$0.tokenKey] ?? 0)
        }
    }

    /// Why one of this node's tokens cannot admit another node; `nil` if it can.
    func refusal(
        of invitation: JoinToken.Invitation, at wall: WallTime, identity: Identity
    ) -> JoinRefusal? {
        guard wall < invitation.expiry else { return .expiredToken }
        guard let record = records[invitation.tokenKey] else { return .badToken }
        guard !record.isRevoked else { return .revokedToken }
        guard let usesMax = record.usesMax else { return nil }
        let uses = identity.ring?.uses[invitation.tokenKey] ?? 0
        return uses < usesMax ? nil : .usedToken
    }

    private var sorted: [TokenRecord] {
        records.values.sorted { ($0.expiry, $0.tokenKey) < ($1.expiry, $1.tokenKey) }
    }

    /// Removes the expired tokens; returns their keys, sorted.
    private mutating func forgetExpired(at wall: WallTime) -> [PublicKey] {
        let expired = records.values.filter { $0.expiry <= wall }.map(\.tokenKey).sorted()
        for tokenKey in expired { records[tokenKey] = nil }
        return expired
    }
}

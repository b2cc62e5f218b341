package import Gossip
package import Messaging
package import Model

/// Issues and revokes join tokens; the client is answered once the change is on disk.
package enum JoinTokens {
    private static let lifetimeMax: Duration = .seconds(365 * 86_400)

    /// Issues a join token that admits `usesMax` nodes; `nil` means no limit.
    package static func issue(
        _ lifetime: Duration, usesMax: UInt32?, for request: RequestID,
        _ membership: inout Membership, at now: Instant
    ) throws(Refusal) -> [Action] {
        guard lifetime > .zero, lifetime <= lifetimeMax else {
            throw Refusal(.invalid, "a token's lifetime must be between 1 s and 365 days")
        }
        guard usesMax != 0 else { throw Refusal(.invalid, "a token must allow at least one use") }
        do {
            let issued = try membership.issueToken(lifetime: lifetime, usesMax: usesMax, at: now)
            let reply = NodeReply.token(issued.token.text, name: issued.name)
            return [.persist(issued.rows, for: .client(request, reply))]
        } catch {
            throw refusal(error)
        }
    }

    /// Revokes a token that this node issued, by its name or a prefix of it.
    package static func revoke(
        _ name: String, for request: RequestID, _ membership: inout Membership
    ) throws(Refusal) -> [Action] {
        do {
            return [.persist([try membership.revokeToken(name)], for: .client(request, .accepted))]
        } catch {
            throw refusal(error)
        }
    }

    private static func refusal(_ failure: TokenFailure) -> Refusal {
        switch failure {
        case .notMember: .notMember
        case .tooMany:
            Refusal(
                .overloaded,
                "this node has reached its limit of join tokens; create one on another member, or "
                    + "wait until some have expired")
        case .unknown:
            Refusal(
                .notFound,
                "this node has issued no such token, or it has expired; run this on the node that "
                    + "issued it, and see `daemon token list`")
        case .ambiguous:
            Refusal(.conflict, "several tokens match that name; give a longer prefix")
        }
    }
}

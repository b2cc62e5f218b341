import Model

/// The signed accusations against one member's current incarnation, one per accuser.
struct Accusations: Sendable {
    /// The accusations in order of arrival; at most `quorum`.
    private(set) var statements: [SuspectStatement] = []

    /// How many distinct members must accuse a suspect before this node confirms the suspicion
    /// without a failed probe of its own.
    ///
    /// The number is no lower in small clusters: a node that sees few peers must not trust just
    /// one.
    static let quorum = 3

    var count: Int { statements.count }

    /// Whether the accusations have reached the quorum.
    var isConfirmed: Bool { count >= Accusations.quorum }

    /// Whether an accusation by `accuser` would count: the accuser is new, and the quorum is not
    /// yet reached.
    ///
    /// Call it before verifying the signature.
    func isNews(_ accuser: NodeID) -> Bool { !isConfirmed && self[accuser] == nil }

    subscript(accuser: NodeID) -> SuspectStatement? { statements.first { $0.accuser == accuser } }

    /// Adds a verified accusation; `isNews` must hold for its accuser.
    mutating func add(_ statement: SuspectStatement) {
        precondition(!isConfirmed, "a confirmed suspicion takes no more accusations")
        statements.append(statement)
    }

    /// Signs this node's accusation with its current key.
    mutating func signAgain(by identity: Identity, in cluster: ClusterID) {
        statements = statements.map {
            $0.accuser == identity.id ? $0.signed(by: identity.key, in: cluster) : $0
        }
    }
}

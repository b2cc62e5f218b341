package import Model
package import Table

/// Which claims of other nodes no longer count, although the table still shows them.
package struct VoidClaims: Sendable {
    /// A node's claims up to this token are void, because the lock expired its session.
    private var expiredUpTo: [NodeID: FencingToken] = [:]
    /// For each node declared gone, the fencing token up to which its waiting claims are void.
    private var forgottenUpTo: [NodeID: FencingToken] = [:]

    /// Starts with no void claims.
    package init() {}

    /// Records that the lock expired a session of `holder`; `false` if already known.
    package mutating func expire(_ holder: NodeID, upTo token: FencingToken) -> Bool {
        guard !isExpired(token, of: holder) else { return false }
        expiredUpTo[holder] = token
        return true
    }

    /// Records that an operator declared `holder` gone; `false` if already known.
    package mutating func forget(_ holder: NodeID, upTo token: FencingToken) -> Bool {
        guard !isForgotten(token, of: holder) else { return false }
        forgottenUpTo[holder] = token
        return true
    }

    /// Whether the lock has expired the session of this claim.
    package func isExpired(_ token: FencingToken, of holder: NodeID) -> Bool {
        token <= expiredUpTo[holder] ?? .zero
    }

    /// Whether an operator has forgotten the holder of this claim.
    package func isForgotten(_ token: FencingToken, of holder: NodeID) -> Bool {
        token <= forgottenUpTo[holder] ?? .zero
    }

    /// Whether the lock has freed a task that the table still shows as held.
    package func isFreed(_ record: TaskRecord) -> Bool {
        guard let attempt = record.latestAttempt, record.spec.onPartition == .rerun else {
            return false
        }
        return isExpired(attempt.token, of: attempt.node)
    }

    /// Whether a task waits indefinitely for the node of its newest attempt.
    package func waitsForHolder(_ record: TaskRecord) -> Bool {
        guard record.spec.onPartition == .wait, let attempt = record.latestAttempt else {
            return false
        }
        return !isForgotten(attempt.token, of: attempt.node)
    }
}

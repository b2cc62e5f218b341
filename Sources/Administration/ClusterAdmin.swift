package import Gossip
package import Lock
package import Messaging
package import Model

/// Carries out operators' requests to change the cluster: join, tokens, evict, rotate, forget,
/// recover and drain.
///
/// Each operation has its own state machine. This type routes gossip and lock effects to them.
package struct ClusterAdmin: Sendable {
    /// The deadlines of the operations.
    package enum Timer {
        /// The request to forget the given node timed out before the lock answered.
        case forgetUnanswered(NodeID)
        /// The eviction timed out before the lock confirmed it.
        case evictionUnanswered(RequestID)
        /// The key rotation timed out before the lock confirmed it.
        case rotationUnanswered(RequestID)
        /// Time to retry the failed write of the new key's rows.
        case keySaveDue(PublicKey)
        /// A member has not answered the drain command with this number yet.
        case drainUnanswered(UInt64)
    }

    /// How long a client waits for an eviction or a key rotation; it allows time for the lock to
    /// elect a leader first.
    static let keyRingChangeWait: Duration = .seconds(15)

    /// Joins a cluster.
    package var join = JoinOperation()
    /// Evicts a member.
    package var eviction: EvictOperation
    /// Replaces this node's key.
    package var rotation: KeyRotation
    /// Declares a node permanently lost.
    package var forgetting = ForgetOperation()
    /// Forces a new quorum.
    package var recovery = RecoverOperation()
    /// Passes drain commands on to their nodes.
    package var drains = DrainRelay()

    /// Makes a `ClusterAdmin` with no operation in progress.
    package init(nodeName: String) {
        eviction = EvictOperation(nodeName: nodeName)
        rotation = KeyRotation(nodeName: nodeName)
    }

    /// Routes a gossip effect to its operation; unrelated effects are ignored.
    package mutating func handle(_ effect: GossipEffect, _ membership: Membership) -> [Action] {
        switch effect {
        case .joined: join.succeeded()
        case .joinRefused(let refusal): join.failed(Refusal(refusal))
        case .joinUnreachable: join.failed(.seedsUnreachable)
        case .ringChanged(let change):
            EvictOperation.announce(change, membership) + KeyRotation.announce(change, membership)
                + eviction.finishIfApplied(membership)
        case .keyRotated(let key): rotation.succeeded(key, membership)
        case .superseded: rotation.superseded()
        default: []
        }
    }

    /// Routes a lock effect to its operation; unrelated effects are ignored.
    package mutating func handle(
        _ effect: LockEffect, _ membership: inout Membership, _ lock: LockNode, at now: Instant
    ) -> [Action] {
        switch effect {
        case .ringChangeAnswered(.eviction, let answer): eviction.answered(answer, membership)
        case .ringChangeAnswered(.rotation, let answer): rotation.answered(answer, &membership)
        case .forgotten(let node, let isRefused):
            forgetting.answered(node, isRefused: isRefused, membership, lock, at: now)
        case .generationBegan(let generation): recovery.succeeded(generation)
        case .recoveryRefused(let obstacle): recovery.refused(obstacle, membership, lock, at: now)
        default: []
        }
    }

    /// Handles an operation's expired timer, unless the timer is obsolete.
    package mutating func expired(
        _ timer: Timer, _ membership: Membership, _ lock: LockNode, at now: Instant
    ) -> [Action] {
        switch timer {
        case .forgetUnanswered(let node): forgetting.timedOut(node, membership, lock)
        case .evictionUnanswered(let request): eviction.timedOut(request, membership, lock)
        case .rotationUnanswered(let request): rotation.timedOut(request, membership, lock)
        case .keySaveDue(let key): [KeyRotation.save(key, membership)]
        case .drainUnanswered(let number): drains.send(number, membership, at: now)
        }
    }
}

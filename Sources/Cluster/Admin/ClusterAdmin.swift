import Gossip
import Lock
import Model

/// Carries out operators' requests to change the cluster: join, tokens, evict, rotate, forget, recover
/// and drain.
///
/// Each operation has a state machine of its own. This type gives each one its requests, and the
/// answers of membership and lock.
struct ClusterAdmin: Sendable {
    /// The deadlines of the operations.
    enum Timer {
        /// The lock has not said in time whether the node is forgotten.
        case forgetUnanswered(NodeID)
        /// The lock has not said in time whether the eviction is committed.
        case evictionUnanswered(RequestID)
        /// The lock has not said in time whether the key is rotated.
        case rotationUnanswered(RequestID)
        /// The disk refused the rows of the new key, and is to be asked again.
        case keySaveDue(PublicKey)
        /// A member has not answered the drain command with this number yet.
        case drainUnanswered(UInt64)
    }

    /// How long a client waits for an eviction or a key rotation; an election may come first.
    static let keyRingChangeWait: Duration = .seconds(15)

    private var join = JoinOperation()
    private var eviction: EvictOperation
    private var rotation: KeyRotation
    private var forgetting = ForgetOperation()
    private var recovery = RecoverOperation()
    var drains = DrainRelay()

    init(nodeName: String) {
        eviction = EvictOperation(nodeName: nodeName)
        rotation = KeyRotation(nodeName: nodeName)
    }

    /// Starts an operation; other requests are ignored.
    mutating func start(
        _ operation: NodeRequest, for request: RequestID, _ phase: Lifecycle.Phase,
        _ membership: inout Membership, _ lock: LockNode, _ table: TaskTable, at now: Instant
    ) throws(Refusal) -> [Action] {
        switch operation {
        case .join(let seeds, let token):
            try join.start(seeds: seeds, token: token, for: request, membership)
        case .issueToken(let lifetime, let usesMax):
            try JoinTokens.issue(lifetime, usesMax: usesMax, for: request, &membership, at: now)
        case .revokeToken(let name):
            try JoinTokens.revoke(name, for: request, &membership)
        case .evict(let node, let cascades):
            try eviction.start(node, cascades: cascades, for: request, membership, lock, at: now)
        case .rotateKey(let key):
            try rotation.start(key, for: request, &membership, at: now)
        case .forget(let node):
            try forgetting.start(node, for: request, membership, at: now)
        case .recoverLock:
            try recovery.start(for: request, phase, membership, lock, table, at: now)
        default: []
        }
    }

    /// Takes in what membership reports about an operation; other effects are ignored.
    mutating func handle(_ effect: GossipEffect, _ membership: Membership) -> [Action] {
        switch effect {
        case .joined: join.succeeded()
        case .joinRefused(let refusal): join.failed(Refusal(refusal))
        case .joinUnreachable: join.failed(.seedsUnreachable)
        case .amended(let change):
            EvictOperation.announce(change, membership) + KeyRotation.announce(change, membership)
                + eviction.finishIfApplied(membership)
        case .keyRenewed(let key): rotation.succeeded(key, membership)
        case .superseded: rotation.superseded()
        default: []
        }
    }

    /// Takes in what the lock reports about an operation; other effects are ignored.
    mutating func handle(
        _ effect: LockEffect, _ membership: inout Membership, _ lock: LockNode, at now: Instant
    ) -> [Action] {
        switch effect {
        case .amendmentAnswered(.eviction, let answer): eviction.answered(answer, membership)
        case .amendmentAnswered(.succession, let answer): rotation.answered(answer, &membership)
        case .forgotten(let node, let isRefused):
            forgetting.answered(node, isRefused: isRefused, membership, lock, at: now)
        case .generationBegan(let generation): recovery.succeeded(generation)
        case .recoveryRefused(let obstacle): recovery.refused(obstacle, membership, lock, at: now)
        default: []
        }
    }

    /// Acts on a deadline, if it still matters.
    mutating func expired(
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

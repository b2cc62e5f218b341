package import Gossip
import Lock
package import Messaging
package import Model

/// Carries out operators' requests to replace this node's key, one request at a time.
package struct KeyRotation: Sendable {
    private struct Pending: Sendable {
        let request: RequestID
        /// Whether the client already got a timeout reply.
        var isAnswered = false
    }

    /// The delay before retrying a failed write of a new key.
    static let saveRetryInterval: Duration = .seconds(5)

    private let nodeName: String
    private var pending: Pending?

    init(nodeName: String) {
        self.nodeName = nodeName
    }

    /// Asks the lock to commit the new key.
    package mutating func start(
        _ key: NodeKey, for request: RequestID, _ membership: inout Membership, at now: Instant
    ) throws(Refusal) -> [Action] {
        guard pending?.isAnswered ?? true else {
            throw Refusal(.conflict, "this node's key is already being rotated")
        }
        guard !membership.hasKey(under: key.publicKey) else {
            throw Refusal(
                .unavailable,
                "this node's key was just rotated, and the new key is not on disk yet; try again later"
            )
        }
        // A retry after a timeout sends nothing: the lock still has the first request.
        let isRetry = pending != nil
        pending = Pending(request: request)
        let timer = Action.timer(
            .admin(.rotationUnanswered(request)), due: now + ClusterAdmin.keyRingChangeWait)
        guard !isRetry, let rotation = membership.planRotation(to: key) else { return [timer] }
        return [timer, .lock(.changeRing(.rotation(rotation)))]
    }

    /// Handles the lock's decision on a key rotation.
    ///
    /// An approved rotation finishes later, in `succeeded`, once `Membership` has applied the new
    /// key.
    mutating func answered(
        _ answer: RingChangeAnswer, _ membership: inout Membership
    ) -> [Action] {
        let refusal: Refusal
        switch answer {
        case .agreed: return []
        case .full: refusal = Refusal(.conflict, "the cluster has reached its limit of key changes")
        case .refused: refusal = Refusal(.conflict, "this node was evicted")
        case .overtaken: refusal = .keySuperseded
        }
        membership.dropRotation()
        let reply = finish(.refused(refusal))
        guard answer == .overtaken else { return reply }
        return reply + [.notice(.error, "node \(nodeName): \(refusal.message)")]
    }

    /// Saves the new key and replies, once the node signs with that key.
    mutating func succeeded(_ key: PublicKey, _ membership: Membership) -> [Action] {
        let text =
            "this node's key was rotated (number \(membership.keySerial)); the previous key is no "
            + "longer valid"
        return [KeyRotation.save(key, membership), .notice(.warning, text)] + finish(.accepted)
    }

    /// Fails the rotation request, because another daemon rotated this node's key first.
    mutating func superseded() -> [Action] { finish(.refused(.keySuperseded)) }

    /// Replies with a timeout; the lock may still commit the rotation.
    mutating func timedOut(
        _ request: RequestID, _ membership: Membership, _ lock: LockNode
    ) -> [Action] {
        guard pending?.request == request, pending?.isAnswered == false else { return [] }
        pending?.isAnswered = true
        let text =
            "the key rotation is \(QuorumLoss.describeWait(lock, membership)); it will complete by "
            + "itself; check the daemon's log, or try again"
        return [.refuse(request, Refusal(.unavailable, text))]
    }

    /// Writes the rows that tie the new key to this node, before the driver stores the key.
    ///
    /// A daemon that found the key without these rows would take itself for another node.
    static func save(_ key: PublicKey, _ membership: Membership) -> Action {
        .persist(membership.keyRows, for: .key(key))
    }

    /// Schedules a retry after saving the node's new key has failed.
    ///
    /// Until the key is saved, streams to peers use the old key, which the peers reject.
    package static func saveFailed(_ key: PublicKey, at now: Instant) -> [Action] {
        [.timer(.admin(.keySaveDue(key)), due: now + saveRetryInterval)]
    }

    /// Logs another node's key rotation.
    static func announce(_ change: KeyRingChange, _ membership: Membership) -> [Action] {
        guard let node = change.rotatedNode, node != membership.id else { return [] }
        return [.notice(.info, "node \(membership.displayName(of: node)) has rotated its key")]
    }

    private mutating func finish(_ reply: NodeReply) -> [Action] {
        guard let finished = pending.take(), !finished.isAnswered else { return [] }
        return [.reply(finished.request, reply)]
    }
}

extension Refusal {
    /// Another daemon has rotated this node's key.
    package static let keySuperseded = Refusal(
        .conflict,
        "another daemon has rotated this node's key and now acts as this node (a copied or stolen "
            + "data directory?); if that was not you, evict the node from another member, then join "
            + "again with a new --data-dir")
}

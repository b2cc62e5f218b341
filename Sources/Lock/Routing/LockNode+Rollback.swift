import Model
import Raft

/// Sends and handles the messages of `RollbackGuard`.
extension LockNode {
    /// Asks members for their commit watermark and log end.
    ///
    /// Only known voters are asked over a stream. A stream to every member would cost a starting
    /// cluster one handshake for each pair of nodes.
    func pollForRollback(_ nodes: [NodeID], emit: (LockEffect) -> Void) {
        for node in nodes {
            let isVoter = voters.contains(node)
            send(.askWatermark, to: node, via: isVoter ? .stream : .datagram, emit: emit)
            // Also send this node's last log position, which the voter may have asked for while
            // this node was down.
            if isVoter { sendLogEnd(to: node, emit: emit) }
        }
    }

    mutating func rollbackDeadlineReached(at now: Instant, emit: (LockEffect) -> Void) {
        if rollback.endPollIfDue(at: now) {
            followDeferredGeneration(at: now, emit: emit)
            rollback.verifyLog(view: view, emit: emit)
        }
        rollback.endGraceIfDue(view: view, at: now, emit: emit)
    }

    /// Sends this leader's new commit watermark to the other voters.
    ///
    /// Non-voters receive it when they renew their leases.
    mutating func watermarkSigned(_ watermark: CommitWatermark, emit: (LockEffect) -> Void) {
        rollback.accept(watermark, view: view, writes: &writes, emit: emit)
        for voter in log.engine.members.voters where voter != id {
            sendWatermark(to: voter, emit: emit)
        }
    }

    func sendWatermark(to node: NodeID, via channel: Channel = .stream, emit: (LockEffect) -> Void)
    {
        guard let watermark = rollback.watermark else { return }
        send(.watermark(watermark), to: node, via: channel, emit: emit)
    }

    /// Sends this node's last log position to a peer, if this node may run for leader.
    ///
    /// The position includes entries that are not on disk yet, since the peer may have acknowledged
    /// them before restarting.
    func sendLogEnd(to node: NodeID, via channel: Channel = .stream, emit: (LockEffect) -> Void) {
        guard log.engine.mayCampaign, !isSuspended else { return }
        send(.logEnd(log.engine.logEnd), to: node, via: channel, emit: emit)
    }
}

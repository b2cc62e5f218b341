import Gossip
import Lock
import Model

/// Tells the peers what is wrong with this node.
extension Node {
    /// Whether the node has no lease, or one under which it may not claim: that of an earlier process.
    func lacksUsableLease(at now: Instant) -> Bool {
        !lock.holdsLease(at: now) || lifecycle.phase == .active && !lease.allowsClaims
    }

    /// Call it with each report of the machine.
    mutating func announceTroubles(at now: Instant, emit: (NodeEffect) -> Void) {
        // A node that has said goodbye signs nothing more.
        guard lifecycle.phase == .active || lifecycle.isHandingOver, !membership.isProving,
            let own = membership.member(id), own.state == .alive
        else { return }
        let lacksLease =
            lacksUsableLease(at: now) && !lock.isRecovering
            && QuorumLoss(diagnosing: lock, membership) == nil
        warnings.troubles.machineReported(
            isDiskFull: scheduler.stealer.pressure?.isDiskFull == true, lacksLease: lacksLease,
            at: now)
        let troubles = NodeTrouble.all(of: self, at: now)
        perform(
            warnings.troubles.announce(troubles, in: own.metadata, at: now), at: now, emit: emit)
    }
}

import Gossip
import Lock
import Model

/// Finds what is wrong with this node, and tells the peers.
extension Node {
    /// Whether the node has no lease, or one under which it may not claim: that of an earlier process.
    private func lacksUsableLease(at now: Instant) -> Bool {
        !lock.holdsLease(at: now) || lifecycle.phase == .active && !lease.allowsClaims
    }

    /// Call it with each housekeeping.
    mutating func announceTroubles(at now: Instant, emit: (NodeEffect) -> Void) {
        // A node that has said goodbye signs nothing more.
        guard lifecycle.phase == .active || lifecycle.isHandingOver, !membership.isProving,
            let own = membership.member(id), own.state == .alive
        else { return }
        let lacksLease =
            lacksUsableLease(at: now) && !lock.isRecovering
            && QuorumLoss(diagnosing: lock, membership) == nil
        troubleWatch.update(
            isDiskFull: scheduler.stealer.pressure?.isDiskFull == true, lacksLease: lacksLease,
            at: now)
        let actions = troubleWatch.announce(
            troubles(at: now), missingFiles: scheduler.systemFiles.missingForQueued,
            in: own.metadata, at: now)
        perform(actions, at: now, emit: emit)
    }

    /// What is wrong with this node at the moment.
    func troubles(at now: Instant) -> [NodeTrouble] {
        NodeTrouble.allCases.filter { has($0, at: now) }
    }

    private func has(_ trouble: NodeTrouble, at now: Instant) -> Bool {
        func isOverdue(_ start: Instant?) -> Bool {
            start.map { now - $0 > configuration.lock.leaseLength } ?? false
        }
        let (watch, stealer) = (troubleWatch, scheduler.stealer)
        let wantsWork = configuration.takesTasks && lifecycle.takesWork
        switch trouble {
        case .noLease: return watch.isLeaseOverdue(at: now) && lacksUsableLease(at: now)
        case .lockStalled: return isOverdue(lock.unansweredSince) && lock.holdsLease(at: now)
        case .diskFailing:
            return stealer.pressure?.isDiskFull == true || table.writes.refused != nil
        case .diskHanging: return isOverdue(tickets.awaited?.since)
        case .runtimeFailing, .runtimeUnproven:
            return wantsWork && watch.runtime(at: now) == trouble
        case .containersStuck:
            return wantsWork && supervisor.stuckCount > 0
                && !stealer.hasRoom(for: .defaultRequest)
        case .memoryLow:
            let needed = min(
                Resources.defaultRequest.memoryBytes, configuration.capacity.memoryBytes)
            return wantsWork && supervisor.isEmpty
                && stealer.pressure.map { $0.memoryAvailableBytes < needed } ?? false
        case .blobStoreFull:
            // Below its budget the store makes room by itself.
            return trees.stored.budgetBytes.map { trees.stored.usedBytes > $0 } ?? false
        case .voteLost: return lock.isForsworn
        case .leaving: return lifecycle.isDeparting
        case .duplicateKey: return watch.hasSeenDuplicate(at: now)
        }
    }
}

import Model
import Raft

/// Routes the messages that shorten leases and announce countdowns.
extension LockNode {
    // MARK: Shortening leases

    /// Asks reachable nodes with longer leases to shorten them to the current lease length.
    mutating func shortenLeases(at now: Instant, emit: (LockEffect) -> Void) {
        for (node, limit) in leadership?.leases.limitsToRequest(log: log, at: now) ?? [] {
            if node == id {
                adopt(limit, at: now, emit: emit)
            } else if members.isReachable(node) {
                let message = LockMessage.limitLease(
                    limit.session, length: limit.length, nonce: limit.nonce)
                send(message, to: node, emit: emit)
            }
        }
    }

    /// Shortens this node's lease, if the request comes from the leader.
    mutating func adopt(_ limit: LeaseLimit, at now: Instant, emit: (LockEffect) -> Void) {
        // If the sender is not the known leader, renew the lease to find the real leader, which
        // will repeat the request.
        guard limit.leader == leader else { return client.renewSoon(at: now) }
        if client.adopt(limit, writes: &writes, at: now, emit: emit) { renew(at: now, emit: emit) }
        confirmLimitIfAdopted(at: now, emit: emit)
    }

    /// Confirms a shortened lease to the leader, once the guard and the disk have it.
    mutating func confirmLimitIfAdopted(at now: Instant, emit: (LockEffect) -> Void) {
        guard let limit = client.takeAdoptedLimit(writes: writes) else { return }
        guard limit.leader == id else {
            return send(
                .leaseLimited(limit.session, nonce: limit.nonce), to: limit.leader, emit: emit)
        }
        leadership?.leases.limitConfirmed(
            limit.session, by: identity.node, nonce: limit.nonce, log: log, at: now)
    }

    // MARK: Time left

    /// Updates the leader's countdowns, and announces them to the members when due.
    mutating func announceCountdowns(at now: Instant, emit: (LockEffect) -> Void) {
        guard let leases = leadership?.leases else { return }
        let announcement = countdowns.lead(
            recoveryEnd: leases.recoveryEnd(of: log.table),
            leaseEnds: leases.expiries(ofHoldersMissingFrom: members, in: log.table), at: now)
        guard let announcement else { return }
        for node in members.reachablePeers {
            send(.countdowns(announcement), to: node, via: .datagram, emit: emit)
        }
    }
}

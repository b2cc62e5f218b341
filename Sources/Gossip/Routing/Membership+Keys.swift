import Model

/// Passes key-ring changes to the affected components, and exchanges introductions (proofs of
/// membership) with peers.
extension Membership {
    /// How many members a key-ring change is relayed to; anti-entropy and the lock reach the rest.
    private static let changeFanout = 6

    // MARK: Key-ring changes

    /// Signs and applies a key-ring change from this node's copy of the lock's log.
    mutating func committed(_ ringChange: KeyRingChange, emit: (GossipEffect) -> Void) {
        guard identity.ring?.knows(ringChange.mark) == false,
            let certificate = identity.certify(ringChange)
        else { return }
        // Notify the affected nodes first: afterwards nothing is sent to an evicted node.
        let affected = ringChange.evicted + [ringChange.rotatedNode].compactMap { $0 }
        for node in affected where identity.key(of: node) != nil {
            send(.rumours([.ringChange(certificate)]), to: node, via: .stream, emit: emit)
        }
        apply(certificate, emit: emit)
    }

    mutating func apply(_ certificate: KeyRingChangeCertificate, emit: (GossipEffect) -> Void) {
        let (ringChange, now) = (certificate.ringChange, context.now)
        guard let change = identity.apply(certificate, emit: emit) else { return }
        guard case .applied(let removed) = change else {
            stop()
            if let member = table[id] { table.move(member, to: .evicted, at: now, emit: emit) }
            return emit(.ownEviction(ringChange))
        }
        for node in removed {
            sessions.remove(node)
            arbiter.cancel(node)
            duplicates.forgetRefusal(by: node)
            table.evict(node, at: now, emit: emit)
        }
        // Announce this node's own rotation widely and by stream, before switching keys.
        let isOwn = ringChange.rotatedNode == id
        let count = isOwn ? LocalMember.directRecipientsMax : Membership.changeFanout
        let channel: Channel = isOwn ? .stream : .datagram
        for member in table.drawOthers(count, using: &context.random) {
            send(.rumours([.ringChange(certificate)]), to: member, via: channel, emit: emit)
        }
        if isOwn { completeRotation(emit: emit) }
        if !isStopped { emit(.ringChanged(ringChange)) }
    }

    private mutating func completeRotation(emit: (GossipEffect) -> Void) {
        switch identity.completeRotation() {
        case .unchanged: break
        case .superseded:
            stop()
            emit(.superseded)
        case .completed:
            SuspicionRules.signAccusationsAgain(table: &table, identity: identity)
            emit(.keyRotated(identity.key.publicKey))
            announce(above: local.alive.incarnation, emit: emit)
        }
    }

    // MARK: Introductions

    mutating func receive(_ introduction: Introduction, emit: (GossipEffect) -> Void) {
        let sender = introduction.envelope.sender
        merge(introduction.credentials, from: nil, emit: emit)
        guard let ring = identity.ring, ring[sender] != introduction.key else { return }
        emit(.dropped(reason: "unknown key"))
        let sponsors = introduction.changedSponsors(in: ring)
        guard ring[sender] == nil, !sponsors.isEmpty else { return }
        notifyRejected(sender, sponsors: sponsors, answering: introduction.envelope, emit: emit)
    }

    mutating func introduce(
        to member: NodeID, withAdmissions: Bool = false, emit: (GossipEffect) -> Void
    ) {
        guard !isSilent else { return }
        let introduction = introducer.introduce(
            to: member, withAdmissions: withAdmissions, table: table, identity: identity)
        send(introduction, emit: emit)
    }

    mutating func notifyRejected(
        _ node: NodeID, sponsors: [NodeID] = [], answering envelope: Envelope? = nil,
        emit: (GossipEffect) -> Void
    ) {
        guard !isStopped else { return }
        let notice = introducer.rejectionNotice(
            to: node, sponsors: sponsors, answering: envelope, table: table, identity: identity,
            at: context.now)
        send(notice, emit: emit)
    }
}

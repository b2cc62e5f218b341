import Gossip
import Lock
import Model

/// Routes membership's effects, and the messages that it delivers from peers.
extension Node {
    mutating func apply(_ effect: GossipEffect, at now: Instant, emit: (NodeEffect) -> Void) {
        switch effect {
        case .send(let bytes, let address, let receiver, let channel):
            emit(.send(bytes, to: address, of: receiver, via: channel))
        case .persist(let rows):
            emit(.persist(rows + lock.takeMachineMark(), tickets.issue(for: nil)))
        case .deliver(let payload, let sender, let channel):
            perform(warnings.heard(from: sender, membership), at: now, emit: emit)
            deliver(payload, from: sender, via: channel, at: now, emit: emit)
        case .riderCame(let digest, let peer, let isAnswer):
            perform(warnings.heard(from: peer, membership), at: now, emit: emit)
            if trees.stored.count > 0, digest == replica.digestBytes { trees.tableAgreed() }
            table(.compared(digest, with: peer, isAnswer: isAnswer), at: now, emit: emit)
        case .memberChanged(let member, _):
            memberChanged(member, at: now, emit: emit)
        case .joined(let sponsor):
            perform(admin.handle(effect, membership), at: now, emit: emit)
            perform(warnings.joined(membership), at: now, emit: emit)
            shareMembers(at: now, emit: emit)
            lock(.openSession(keeping: [], guide: sponsor), at: now, emit: emit)
        case .joinRefused, .joinUnreachable, .keyRenewed:
            perform(admin.handle(effect, membership), at: now, emit: emit)
        case .amended:
            shareMembers(at: now, emit: emit)
            perform(admin.handle(effect, membership), at: now, emit: emit)
        case .superseded:
            guard lifecycle.phase != .halted else { break }
            let actions = admin.handle(effect, membership) + lifecycle.keySuperseded()
            perform(actions, at: now, emit: emit)
        case .refusedAsClone(let address, let since):
            perform(lifecycle.duplicateFound(at: address, since: since), at: now, emit: emit)
        case .left: perform(lifecycle.left(), at: now, emit: emit)
        case .shutOut: perform(lifecycle.evicted(membership), at: now, emit: emit)
        case .cloneRefused(let address):
            troubleWatch.duplicateRefused(at: now)
            emit(.observe(.duplicateRejected(at: address)))
        case .olderJoinerRefused(let name, let release):
            emit(.observe(.olderJoinerRefused(name, release: release)))
        case .dropped(let reason): emit(.observe(.dropped(reason: reason)))
        }
    }

    private mutating func deliver(
        _ payload: [UInt8], from peer: NodeID, via channel: Channel, at now: Instant,
        emit: (NodeEffect) -> Void
    ) {
        guard let message = try? PeerMessage(decoding: payload) else {
            return emit(.observe(.dropped(reason: "malformed payload")))
        }
        switch message {
        case .table(let bytes):
            table(.received(Array(bytes), from: peer), at: now, emit: emit)
        case .lock(let bytes):
            lock(.received(Array(bytes), from: peer, via: channel), at: now, emit: emit)
        case .image(let bytes):
            images(.received(Array(bytes), from: peer), at: now, emit: emit)
        case .blobs(let bytes):
            perform(received(blobs: Array(bytes), from: peer, at: now), at: now, emit: emit)
        case .cancel(let bytes):
            perform(received(cancel: Array(bytes), from: peer, at: now), at: now, emit: emit)
        case .clock(let bytes):
            perform(clock.received(Array(bytes), from: peer, at: now), at: now, emit: emit)
        case .drain(let bytes):
            perform(admin.drains.received(bytes, from: peer), at: now, emit: emit)
        case .limits(let bytes):
            perform(received(limits: bytes, from: peer, at: now), at: now, emit: emit)
        case .logQuery, .logAnswer, .logCopy, .logKept, .copyQuery:
            let actions = logs.received(
                message, from: peer, table, membership, &queryCounter, at: now)
            perform(actions, at: now, emit: emit)
        case .usageQuery, .usageAnswer, .nodeUse, .signal, .signalAnswer, .callQuery, .callAnswer:
            let actions = queries.received(
                message, from: peer, supervisor, &queryCounter, clock.wall, at: now)
            perform(actions, at: now, emit: emit)
        case .forgotten(let node, let token):
            perform(scheduler.forgotten(node, upTo: token, membership), at: now, emit: emit)
        case .gone(let node, let token):
            perform(
                scheduler.sessionExpired(of: node, upTo: token, membership), at: now, emit: emit)
        }
    }

    private mutating func memberChanged(
        _ member: MemberInfo, at now: Instant, emit: (NodeEffect) -> Void
    ) {
        let notices = warnings.memberChanged(member, admittedCount: membership.admittedCount)
        perform(notices, at: now, emit: emit)
        // A full view changes many members at once, and is shared only once.
        if !feed.isCurrent(membership.revision) { shareMembers(at: now, emit: emit) }
        perform(scheduler.memberChanged(member), at: now, emit: emit)
        emit(.observe(.memberChanged(member.id, MemberState(member.state))))
    }

    /// Tells the other parts who the members are.
    mutating func shareMembers(at now: Instant, emit: (NodeEffect) -> Void) {
        let update = feed.update(from: membership)
        shareFeatures(feed.peers ?? [], at: now, emit: emit)
        if let peers = update.changedPeers {
            scheduler.peersChanged(peers)
            table(.peers(peers), at: now, emit: emit)
        }
        lock(.members(update.members), at: now, emit: emit)
        lock(.amendmentsKnown(membership.amendmentsFingerprint), at: now, emit: emit)
        guard let peers = update.changedPeers else { return }
        images(.peers(peers), at: now, emit: emit)
        let running = supervisor.claims { $0.phase == .running }
        perform(logs.peersChanged(running: running, at: now), at: now, emit: emit)
    }

    // MARK: Sending

    /// Sends a signed payload to a member; it may be lost.
    mutating func send(
        _ payload: [UInt8], to peer: NodeID, via channel: Channel, at now: Instant,
        emit: (NodeEffect) -> Void
    ) {
        gossip(.send(payload: payload, to: peer, via: channel), at: now, emit: emit)
    }

    /// Sends each payload in a datagram to every reachable peer.
    mutating func broadcast(_ payloads: [[UInt8]], at now: Instant, emit: (NodeEffect) -> Void) {
        for peer in membership.reachablePeers {
            for payload in payloads { send(payload, to: peer, via: .datagram, at: now, emit: emit) }
        }
    }

    /// In simulations of upgrades, sends what a later version might; it must do peers no harm.
    mutating func sendFutureMessages(at now: Instant, emit: (NodeEffect) -> Void) {
        guard !configuration.newerFields.isEmpty else { return }
        broadcast(PeerMessage.fromFutureVersion(configuration.newerFields), at: now, emit: emit)
    }
}

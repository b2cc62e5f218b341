import Gossip
import Lock
import Model

/// Routes membership's effects, and the messages that it delivers from peers.
extension Node {
    mutating func apply(_ effect: GossipEffect) {
        switch effect {
        case .send(let bytes, let address, let receiver, let channel):
            emit(.send(bytes, to: address, of: receiver, via: channel))
        case .persist(let rows):
            emit(.persist(rows + lock.takeMachineMark(), tickets.issue(for: nil)))
        case .deliver(let payload, let sender, let channel):
            perform(warnings.heard(from: sender, membership))
            deliver(payload, from: sender, via: channel)
        case .piggybackReceived(let digest, let peer, let isAnswer):
            perform(warnings.heard(from: peer, membership))
            if content.trees.stored.count > 0, digest == replica.digestBytes {
                content.trees.tableAgreed()
            }
            table(.compared(digest, with: peer, isAnswer: isAnswer))
        case .memberChanged(let member, _): memberChanged(member)
        case .joined(let sponsor):
            perform(admin.handle(effect, membership))
            perform(warnings.joined(membership))
            shareMembers()
            table(.started(sponsor: sponsor))
            lock(.openSession(keeping: [], guide: sponsor))
        case .joinRefused, .joinUnreachable, .keyRotated: perform(admin.handle(effect, membership))
        case .ringChanged:
            shareMembers()
            perform(admin.handle(effect, membership))
        case .superseded:
            guard lifecycle.phase != .halted else { break }
            let actions = admin.handle(effect, membership) + lifecycle.keySuperseded()
            perform(actions)
        case .refusedAsDuplicate(let address, let since):
            perform(lifecycle.duplicateFound(at: address, since: since))
        case .left: perform(lifecycle.left())
        case .ownEviction: perform(lifecycle.evicted(membership))
        case .duplicateRefused(let address):
            troubleWatch.duplicateRefused(at: now)
            perform(.duplicateRejected(at: address))
        case .olderJoinerRefused(let name, let version):
            perform(.olderJoinerRefused(name, version: version))
        case .olderNodeRefused(let name, let version):
            perform(.olderNodeRefused(name, version: version))
        case .remoteJoinerRefused(let address):
            let own = (configuration.localIPs ?? []).map {
                PeerAddress(ip: $0, port: configuration.advertise.port)
            }
            perform(.remoteJoinerRefused(at: address, instead: own))
        case .dropped(let reason): emit(.observe(.dropped(reason: reason)))
        }
    }

    private mutating func deliver(_ payload: [UInt8], from peer: NodeID, via channel: Channel) {
        guard let message = try? PeerMessage(decoding: payload) else {
            return emit(.observe(.dropped(reason: "malformed payload")))
        }
        switch message {
        case .table(let bytes): table(.received(Array(bytes), from: peer))
        case .lock(let bytes): lock(.received(Array(bytes), from: peer, via: channel))
        case .image(let bytes): images(.received(Array(bytes), from: peer))
        case .blobs(let bytes): received(blobs: Array(bytes), from: peer)
        case .cancel(let bytes):
            perform(dispatcher.received(cancel: Array(bytes), from: peer, table, at: now))
        case .clock(let bytes): perform(clock.received(Array(bytes), from: peer, at: now))
        case .drain(let bytes): perform(admin.drains.received(bytes, from: peer))
        case .limits(let bytes): perform(dispatcher.limits.received(bytes, from: peer, at: now))
        case .data(let bytes): perform(content.data.received(bytes, from: peer, at: now))
        case .destinations(let bytes): perform(notifier.received(bytes, from: peer, notifyContext))
        case .usageTotals(let bytes): perform(usageSurvey.received(bytes, from: peer, usage))
        case .acceptGPUs: changeGPUCount { $0.accept() }
        case .logQuery, .logAnswer, .logCopy, .logKept, .copyQuery:
            let actions = executor.logs.received(
                message, from: peer, table, membership, &queryCounter, at: now)
            perform(actions)
        case .usageQuery, .usageAnswer, .nodeUse, .signal, .signalAnswer, .execQuery, .execAnswer:
            let actions = executor.queries.received(
                message, from: peer, executor.supervisor, &queryCounter, clock.wall, at: now)
            perform(actions)
        case .forgotten(let node, let token):
            perform(dispatcher.scheduler.forgotten(node, upTo: token, membership))
        case .gone(let node, let token):
            perform(dispatcher.scheduler.sessionExpired(of: node, upTo: token, membership))
        }
    }

    private mutating func memberChanged(_ member: MemberInfo) {
        let notices = warnings.memberChanged(member, admittedCount: membership.admittedCount)
        perform(notices)
        // One gossip message can change many members; pass on the new list only once.
        if !feed.isCurrent(membership.revision) { shareMembers() }
        perform(dispatcher.scheduler.memberChanged(member))
        emit(.observe(.memberChanged(member.id, MemberState(member.state))))
    }

    /// Passes the member list to the other components.
    mutating func shareMembers() {
        let update = feed.update(from: membership)
        sharePeers(feed.peers ?? [])
        if let peers = update.changedPeers {
            dispatcher.scheduler.peersChanged(peers)
            table(.peers(peers))
        }
        lock(.members(update.members))
        lock(.ringChangesKnown(membership.ringChangesFingerprint))
        guard let peers = update.changedPeers else { return }
        images(.peers(peers))
        perform(clock.compare(with: clockPanel, at: now))
        let running = executor.supervisor.claims { $0.phase == .running }
        perform(executor.logs.peersChanged(running: running, at: now))
    }

    /// Gives the reachable peers to the components that replicate registers and trees.
    mutating func sharePeers(_ peers: [NodeID]) {
        perform(content.peersChanged(peers, at: now))
        perform(dispatcher.limits.peersChanged(peers, at: now))
        perform(notifier.peersChanged(peers, at: now))
    }

    // MARK: Sending

    /// Sends a signed payload to a member; it may be lost.
    mutating func send(_ payload: [UInt8], to peer: NodeID, via channel: Channel) {
        gossip(.send(payload: payload, to: peer, via: channel))
    }

    /// Sends each payload in a datagram to every reachable peer.
    mutating func broadcast(_ payloads: [[UInt8]]) {
        for peer in membership.reachablePeers {
            for payload in payloads { send(payload, to: peer, via: .datagram) }
        }
    }

    /// In upgrade simulations, sends messages of a future version, which peers must tolerate.
    mutating func sendFutureMessages() {
        guard !configuration.newerFields.isEmpty else { return }
        broadcast(PeerMessage.fromFutureVersion(configuration.newerFields))
    }
}

import Model

/// Routes events among the components that ensure that only one daemon process is accepted for each
/// node key.
extension Membership {
    // MARK: Instances of peers

    /// Whether a packet is from its sender's accepted process instance and should be dispatched.
    ///
    /// Any other packet is answered, held or dropped here.
    mutating func verifyInstance(of packet: AuthenticPacket, emit: (GossipEffect) -> Void) -> Bool {
        if let actions = arbiter.originalAnswered(packet, sessions: sessions, at: context.now) {
            perform(actions, emit: emit)
            return false
        }
        let node = packet.sender
        let verdict = sessions.classify(
            packet, table: table, key: identity.key, context: context, emit: emit)
        switch verdict {
        case .current:
            return true
        case .unproven:
            return receiveUnproven(packet, emit: emit)
        case .challenged(let nonce, let address):
            let answer = GossipMessage.challengeAnswer(
                number: nonce, floor: sealer.replayFloor(at: context.now))
            send(.toAddress(answer, node, at: address, via: packet.channel), emit: emit)
        case .proven(let proof):
            _ = arbitrate(packet, proof, emit: emit)
        case .revived(let proof, let successor):
            accept(packet.boot, of: node, proof, emit: emit)
            if let successor { refuse(successor.boot, of: node, at: successor.address, emit: emit) }
            // Fetch the reinstated instance's alive message, which may have been rejected.
            if table.boot(of: node) != packet.boot {
                lookUp(node, asking: node, source: packet.source, emit: emit)
            }
        case .ignored(let challenge):
            send(challenge, emit: emit)
        }
        return false
    }

    /// Handles a packet from a peer's process that is not accepted yet; returns whether the packet
    /// got the process accepted.
    private mutating func receiveUnproven(
        _ packet: AuthenticPacket, emit: (GossipEffect) -> Void
    ) -> Bool {
        switch packet.message {
        case .ack(let number, _, _, _)
        where packet.channel == .datagram && detector.awaitsAck(number, from: packet.sender):
            // The ack echoes a probe's fresh nonce, which proves that the sending process is
            // running. That process's earlier packets may be replays, so they are rejected.
            return arbitrate(packet, packet.proof(above: .max, at: context.now), emit: emit)
        case .ping(let number, fingerprint, [], piggyback)
        where disseminator.isEmpty && sessions.recordGreeting(packet, table: table):
            // Neither side has rumours, so ack this first ping without a challenge
            // (`Docs/Internals/Decisions/0034`). A replay is harmless: the ping's content is
            // ignored, and the ack is no larger than the ping.
            let ack = GossipMessage.ack(
                number: number, memberList: fingerprint, [], piggyback: piggyback)
            send(ack, to: packet.sender, via: .datagram, emit: emit)
        case .challengeAnswer:
            // This answer is to an expired challenge. Challenging again now would add to the
            // backlog, so wait for the sender's next packet.
            emit(.dropped(reason: "unproven boot"))
        default:
            let (challenge, isHeld) = sessions.hold(
                packet, table: table, key: identity.key, context: context)
            send(challenge, emit: emit)
            if !isHeld { emit(.dropped(reason: "unproven boot")) }
        }
        return false
    }

    /// Accepts a peer's new process once it has proven that it runs; returns whether it was
    /// accepted.
    ///
    /// Acceptance is postponed if this node must first check whether the peer's original process is
    /// still alive.
    private mutating func arbitrate(
        _ packet: AuthenticPacket, _ proof: PeerSession.Proof, emit: (GossipEffect) -> Void
    ) -> Bool {
        let decision = arbiter.arbitrate(
            packet.boot, of: packet.sender, proof, sessions: &sessions, table: table,
            context: &context, emit: emit)
        if case .wait(let challenges) = decision {
            send(challenges, emit: emit)
            return false
        }
        accept(packet.boot, of: packet.sender, proof, emit: emit)
        return true
    }

    /// Accepts a peer's process instance, and handles its packets that were held until then.
    private mutating func accept(
        _ boot: BootID, of node: NodeID, _ proof: PeerSession.Proof, emit: (GossipEffect) -> Void
    ) {
        arbiter.cancel(node)
        let held = sessions.accept(boot, of: node, proof, table: table, context: context)
        for packet in held { open(packet, emit: emit) }
    }

    private mutating func refuse(
        _ boot: BootID, of node: NodeID, at address: PeerAddress, emit: (GossipEffect) -> Void
    ) {
        let refusal = arbiter.refusal(
            of: boot, node, at: address, sessions: sessions, table: table, context: context)
        send(refusal, emit: emit)
    }

    mutating func perform(_ actions: [InstanceArbiter.Action], emit: (GossipEffect) -> Void) {
        for action in actions {
            switch action {
            case .send(let outgoing):
                send(outgoing, emit: emit)
            case .accept(let boot, let node, let proof):
                accept(boot, of: node, proof, emit: emit)
            case .confirm(let packet):
                sessions.confirm(packet, at: context.now)
            case .reject(let boot, let node, let address):
                emit(.dropped(reason: "clone"))
                if let address { refuse(boot, of: node, at: address, emit: emit) }
            case .adopt(let alive):
                guard table[alive.subject].map({ alive.isNewer(than: $0.alive) }) ?? true,
                    let metadata = try? NodeMetadata(decoding: alive.metadata)
                else { continue }
                apply(alive, metadata, leave: nil, emit: emit)
            case .refresh(let node):
                guard let boot = sessions[node]?.boot, boot != table.boot(of: node) else {
                    continue
                }
                lookUp(node, asking: node, source: sessions[node]?.source, emit: emit)
            }
        }
    }

    // MARK: Duplicates of this node

    mutating func receiveUnderOwnKey(_ packet: AuthenticPacket, emit: (GossipEffect) -> Void) {
        let actions = duplicates.receive(
            packet, sessions: &sessions, table: table, key: identity.key, context: context,
            emit: emit)
        perform(actions, emit: emit)
    }

    mutating func perform(_ actions: [DuplicateDetector.Action], emit: (GossipEffect) -> Void) {
        for action in actions {
            switch action {
            case .query(let address):
                let query = duplicates.query(
                    address, sessions: sessions, key: identity.key, context: context)
                send(query, emit: emit)
            case .answer(let nonce, let address):
                send(
                    duplicates.answer(nonce, at: address, context: context, emit: emit), emit: emit)
            case .start:
                detector.resume(at: context.now)
                antiEntropy.resume(at: context.now)
                disseminator.resume(at: context.now)
            case .stop(let original):
                stop()
                let since = context.wallTime(at: context.now) + (.zero - original.age)
                emit(.refusedAsDuplicate(of: original.address, since: since))
            }
        }
    }
}

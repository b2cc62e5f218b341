import Model

/// Routes incoming packets through `PacketAuthenticator` and `PeerSessions` to their handlers, and
/// outgoing ones through `PacketSealer`.
extension Membership {
    /// Authenticates and handles a packet that has passed the size and rate limits.
    mutating func open(_ packet: Packet, emit: (GossipEffect) -> Void) {
        guard let cluster = identity.cluster else { return receiveAsJoiner(packet, emit: emit) }
        let verdict = authenticator.authenticate(
            packet, in: cluster, sessions: &sessions, sealer: &sealer, identity: identity,
            context: context)
        switch verdict {
        case .authentic(let packet):
            receive(packet, emit: emit)
        case .joinRequest(let request):
            answerJoiner(request, packet: packet.bytes, emit: emit)
        case .foreignJoinRequest(let request):
            refuse(Sponsor(request, packet: packet.bytes), .wrongCluster, emit: emit)
        case .introduction(let introduction):
            receive(introduction, emit: emit)
        case .drop(let reason):
            emit(.dropped(reason: reason))
        case .unknownSender(let node):
            lookUpSender(node, emit: emit)
            emit(.dropped(reason: "unknown sender"))
        case .evicted(let envelope):
            emit(.dropped(reason: "evicted"))
            notifyRejected(envelope.sender, answering: envelope, emit: emit)
        case .retiredKey(let node):
            emit(.dropped(reason: "retired key"))
            // Tell the sender that its key was rotated; a crash may have made it miss that.
            if node != id, packet.channel == .stream { notifyRejected(node, emit: emit) }
        case .badSignature(let node):
            emit(.dropped(reason: "bad signature"))
            if node != id { lookUpSender(node, emit: emit) }
        case .undecryptable(let envelope):
            emit(.dropped(reason: "unreadable"))
            if sessions.recordUndecryptable(envelope, context: context) {
                introduce(to: envelope.sender, emit: emit)
            }
        }
    }

    private mutating func receive(_ packet: AuthenticPacket, emit: (GossipEffect) -> Void) {
        guard packet.sender == id || !isProving else {
            return emit(.dropped(reason: "not begun yet"))
        }
        guard !releases.refuses(packet, table: &table, at: context.now, emit: emit) else {
            return emit(.dropped(reason: "old release"))
        }
        if case .wantAdmission(id) = packet.message, sessions[packet.sender]?.boot != packet.boot {
            // The sender may be unable to answer a challenge until it knows this node's key.
            introduce(to: packet.sender, emit: emit)
        }
        guard packet.sender != id else { return receiveUnderOwnKey(packet, emit: emit) }
        detector.noteLateReply(packet, table: &table, context: context, emit: emit)
        datagrams.note(packet, isAwaited: detector.isTellingAck(packet, at: context.now))
        guard verifyInstance(of: packet, emit: emit) else { return }
        sessions.record(packet, at: context.now)
        dispatch(packet, emit: emit)
    }

    /// Handles a message from a peer's accepted process instance.
    private mutating func dispatch(_ packet: AuthenticPacket, emit: (GossipEffect) -> Void) {
        let (sender, now) = (packet.sender, context.now)
        switch packet.message {
        case .ping(let number, let memberList, let rumours, let payload):
            merge(rumours, from: sender, emit: emit)
            compareMemberLists(memberList, in: packet, emit: emit)
            acknowledge(number, in: packet, emit: emit)
            guard !payload.isEmpty else { break }
            pass(.piggybackReceived(payload, from: sender, isAnswer: false), of: packet, emit: emit)
        case .ack(let number, let memberList, let rumours, let payload):
            merge(rumours, from: sender, emit: emit)
            receiveAck(number, from: sender, emit: emit)
            compareMemberLists(memberList, in: packet, emit: emit)
            guard !payload.isEmpty else { break }
            pass(.piggybackReceived(payload, from: sender, isAnswer: true), of: packet, emit: emit)
        case .pingRequest(let number, let target):
            relayPing(number, to: target, for: sender, emit: emit)
        case .indirectPing(let number, let origin, let rumours):
            merge(rumours, from: sender, emit: emit)
            acknowledgeIndirectly(number, origin: origin, helper: sender, emit: emit)
        case .indirectAck(let number, let origin, let ack):
            relayAck(ack, number: number, from: sender, to: origin, emit: emit)
        case .nack(let number):
            detector.nacked(number, by: sender)
        case .rumours(let rumours):
            merge(rumours, from: sender, emit: emit)
            if packet.channel == .stream { disseminator.forget(rumours) }
        case .exchange(let rumours, let wantsReply):
            merge(rumours, from: sender, isMemberList: true, emit: emit)
            if wantsReply { answerMemberListRequest(from: sender, emit: emit) }
        case .wantAdmission(let node):
            answerLookup(of: node, from: sender, emit: emit)
        case .refusal(let boot, _, let address):
            let actions = duplicates.refused(
                boot, by: sender, for: address, table: table, context: context, emit: emit)
            perform(actions, emit: emit)
        case .passedOn(let slice):
            let bytes = Array(slice)
            let request = authenticator.forwardedJoinRequest(
                bytes, identity: identity, at: now, emit: emit)
            if let request { answerJoiner(request, packet: bytes, emit: emit) }
        case .application(let payload):
            pass(
                .deliver(Array(payload), from: sender, via: packet.channel), of: packet, emit: emit)
        case .challenge, .challengeAnswer, .instanceQuestion, .instanceAnswer, .joinReply,
            .joinRefused,
            .joinRequest, .introduction:
            // Unexpected here: these messages are handled at an earlier stage, or are valid only
            // during a join or from an unauthenticated peer.
            emit(.dropped(reason: "out of place"))
        }
    }

    /// Passes a packet's payload on, unless its sender was too old when it was last heard of.
    ///
    /// The sender is then asked for its alive message, which tells whether it has been upgraded.
    private mutating func pass(
        _ payload: GossipEffect, of packet: AuthenticPacket, emit: (GossipEffect) -> Void
    ) {
        guard releases.isTooOld(table.version(of: packet.sender)) else { return emit(payload) }
        let source = packet.channel == .datagram ? packet.source : nil
        lookUp(packet.sender, asking: packet.sender, source: source, emit: emit)
        emit(.dropped(reason: "old release"))
    }

    // MARK: Sending

    /// Whether sends to members are suppressed: when stopped, or in the startup duplicate check.
    var isSilent: Bool { isStopped || isProving }

    /// Sends a message to a member.
    mutating func send(
        _ message: GossipMessage, to member: NodeID, via channel: Channel,
        emit: (GossipEffect) -> Void
    ) {
        send(.toMember(message, member, via: channel), emit: emit)
    }

    /// Sends a component's message, if it has one.
    mutating func send(_ outgoing: Outgoing?, emit: (GossipEffect) -> Void) {
        guard let outgoing else { return }
        if case .toMember = outgoing, isSilent { return }
        sealer.send(
            outgoing, sessions: sessions, table: table, identity: identity, context: context,
            emit: emit)
    }

    /// Sends a component's messages in order.
    mutating func send(_ messages: [Outgoing], emit: (GossipEffect) -> Void) {
        for outgoing in messages { send(outgoing, emit: emit) }
    }
}

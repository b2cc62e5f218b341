import Model

/// Routes anti-entropy: exchanges of whole member lists, and lookups of single members.
extension Membership {
    /// Compares the member-list fingerprint in a ping or ack with this node's.
    mutating func compareMemberLists(
        _ memberList: UInt64, in packet: AuthenticPacket, emit: (GossipEffect) -> Void
    ) {
        guard memberList != fingerprint else { return antiEntropy.memberListsAgreed() }
        let sender = packet.sender
        if table.state(of: sender) == nil, packet.channel == .datagram {
            // The sender is admitted but not in the table, so ask it for its alive message.
            lookUp(sender, asking: sender, source: packet.source, emit: emit)
        }
        guard !detector.isCongested(at: context.now) else { return }
        let isDue = antiEntropy.memberListsDiffered(
            from: sender, isGossiping: !disseminator.isEmpty, table: table, context: context)
        if isDue { sendMemberList(to: sender, wantsReply: true, emit: emit) }
    }

    /// Sends the whole member list to a member, in as many frames as it takes.
    mutating func sendMemberList(to member: NodeID, wantsReply: Bool, emit: (GossipEffect) -> Void)
    {
        let pages = MemberListPages.all(table: table, identity: identity)
        for (index, page) in pages.enumerated() {
            let isLast = index == pages.count - 1
            send(
                .exchange(page, wantsReply: wantsReply && isLast), to: member, via: .stream,
                emit: emit)
        }
    }

    mutating func answerMemberListRequest(from member: NodeID, emit: (GossipEffect) -> Void) {
        guard sessions.admitsMemberListRequest(from: member, at: context.now) else {
            return emit(.dropped(reason: "busy"))
        }
        sendMemberList(to: member, wantsReply: false, emit: emit)
    }

    // MARK: Lookups

    /// Asks a member for a node's admission and alive message.
    mutating func lookUp(
        _ node: NodeID, asking member: NodeID, source: PeerAddress? = nil,
        emit: (GossipEffect) -> Void
    ) {
        send(antiEntropy.lookUp(node, asking: member, source: source, at: context.now), emit: emit)
    }

    /// Looks up a sender that cannot be authenticated, in case gossip missed its admission.
    ///
    /// Requests go only to known addresses, so an unknown sender gets no reply.
    mutating func lookUpSender(_ node: NodeID, emit: (GossipEffect) -> Void) {
        guard antiEntropy.admitsSenderLookup(at: context.now) else { return }
        // Ask the sender for its admission, and send it ours: either key may have been rotated.
        send(.wantAdmission(node), to: node, via: .datagram, emit: emit)
        introduce(to: node, emit: emit)
        guard let member = table.drawOther(using: &context.random) else { return }
        send(.wantAdmission(node), to: member, via: .datagram, emit: emit)
    }

    mutating func answerLookup(of node: NodeID, from member: NodeID, emit: (GossipEffect) -> Void) {
        guard sessions.admitsLookup(from: member, at: context.now) else {
            return emit(.dropped(reason: "busy"))
        }
        if node == id { introduce(to: member, emit: emit) }
        let rumours = MemberListPages.entry(of: node, table: table, identity: identity)
        if !rumours.isEmpty { send(.rumours(rumours), to: member, via: .datagram, emit: emit) }
    }
}

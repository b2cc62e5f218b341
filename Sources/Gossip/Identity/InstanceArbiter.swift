import Model

/// Decides which of two process instances of a peer is accepted: the original, while it runs.
///
/// A new instance that replies from the original's address replaces it, since two cannot share an
/// address. Otherwise the original is challenged. If it replies within `instanceTimeout`, the new
/// instance is refused as a duplicate. If not, the new instance takes over.
struct InstanceArbiter: Sendable {
    /// Whether a peer's new process instance is accepted.
    enum Decision {
        case accept
        /// The peer's process instance is not accepted yet; send these challenges, if any.
        case wait([Outgoing])
    }

    /// A step to perform when the liveness check of a peer's known process instance ends.
    ///
    /// Order matters: `accept` handles held packets, which may change what later steps see.
    enum Action {
        case send(Outgoing)
        /// Accept this process instance of the node.
        case accept(BootID, of: NodeID, PeerSession.Proof)
        /// Record that a peer's original process is still alive, and forget the other processes
        /// that use the peer's key.
        case confirm(AuthenticPacket)
        /// Count a duplicate process of the node, and send it a `refusal` if its address is known.
        case reject(BootID, of: NodeID, at: PeerAddress?)
        /// Apply the alive message from a peer's new process, which was held back while this node
        /// checked whether the old process still runs.
        case adopt(AliveStatement)
        /// Request the node's alive message, if the stored one is from another process instance.
        case refresh(NodeID)
    }

    /// The pending checks of whether a peer's original process still runs, each started when
    /// another process appeared with the peer's key.
    private(set) var inquiries = Inquiries()

    /// When the next check that a peer's original process is alive must be retried or times out.
    var nextDeadline: Instant? { inquiries.nextDue }

    // MARK: New instances

    /// Decides whether to accept a peer's new process, which has proven that it is running.
    mutating func arbitrate(
        _ boot: BootID, of node: NodeID, _ proof: PeerSession.Proof, sessions: inout PeerSessions,
        table: MemberTable, context: inout NodeContext, emit: (GossipEffect) -> Void
    ) -> Decision {
        guard let original = sessions.knownInstance(of: node, table: table, context: context),
            original.boot != boot
        else { return .accept }
        let isAtSameAddress =
            switch proof.channel {
            case .datagram:
                proof.source == original.address || proof.source == sessions[node]?.source
            // A challenge over a stream is sent to the peer's address in the member table, so
            // compare that address.
            case .stream: table.address(of: node) == original.address
            }
        guard !isAtSameAddress else { return .accept }
        sessions.keep(proof, of: boot, node)
        return .wait(
            inquire(about: node, original, sessions: sessions, context: &context, emit: emit))
    }

    /// Decides whether to accept an alive message, which may be from a new process instance.
    mutating func arbitrate(
        _ alive: AliveStatement, sessions: inout PeerSessions, table: MemberTable, key: NodeKey,
        context: inout NodeContext, emit: (GossipEffect) -> Void
    ) -> Decision {
        let node = alive.subject
        guard let original = sessions.knownInstance(of: node, table: table, context: context),
            original.boot != alive.boot, table.boot(of: node) != alive.boot
        else { return .accept }
        if sessions[node]?.isRetired(alive.boot) == true {
            // Challenge the replaced instance: if it still runs, it is reinstated.
            let challenge = sessions.challengeRetired(
                alive.boot, of: node, at: alive.address, key: key, context: context)
            return .wait(challenge.map { [$0] } ?? [])
        }
        guard alive.address != original.address else { return .accept }
        let challenges = inquire(
            about: node, original, sessions: sessions, context: &context, emit: emit)
        inquiries.contend(alive)
        return .wait(challenges)
    }

    // MARK: Inquiries

    /// Ends the liveness check of a peer's original process if `packet` is its answer; otherwise
    /// returns `nil`.
    mutating func originalAnswered(
        _ packet: AuthenticPacket, sessions: PeerSessions, at now: Instant
    ) -> [Action]? {
        let node = packet.sender
        guard case .challengeAnswer(let nonce, let floor) = packet.message,
            let inquiry = inquiries[node], inquiry.number == nonce, inquiry.boot == packet.boot,
            sessions[node]?.isRetired(packet.boot) != true
        else { return nil }
        inquiries.end(node)
        var actions: [Action] = []
        if sessions[node]?.boot != inquiry.boot {
            actions.append(.accept(inquiry.boot, of: node, packet.proof(above: floor, at: now)))
        }
        actions.append(.confirm(packet))
        for pending in sessions[node]?.pending ?? [] where pending.boot != inquiry.boot {
            // Reject as duplicates only the processes that were running before the liveness check
            // began. A later process may just be the original daemon, restarted after it replied.
            guard let proof = pending.proof, proof.at <= inquiry.begun else { continue }
            let address = proof.channel == .datagram ? proof.source : nil
            actions.append(.reject(pending.boot, of: node, at: address))
        }
        if let contender = inquiry.contender {
            // Forward the duplicate's alive message, so that the original overrides it.
            actions.append(.send(.toMember(.rumours([.alive(contender)]), node, via: .datagram)))
        }
        return actions
    }

    /// Handles an unanswered liveness check of a peer's original process: repeats the challenge or,
    /// once the check has timed out, accepts the peer's newest process.
    mutating func timeOut(
        _ inquiry: Inquiry, sessions: PeerSessions, context: NodeContext
    ) -> [Action] {
        guard inquiry.endsAt <= context.now else {
            return challenge(inquiry, context: context).map(Action.send)
        }
        inquiries.end(inquiry.node)
        let proven = (sessions[inquiry.node]?.pending ?? []).compactMap { pending in
            pending.proof.map { (boot: pending.boot, proof: $0) }
        }
        var actions: [Action] = []
        if let newest = proven.max(by: { $0.proof.at < $1.proof.at }) {
            actions.append(.accept(newest.boot, of: inquiry.node, newest.proof))
        }
        if let contender = inquiry.contender { actions.append(.adopt(contender)) }
        return actions + [.refresh(inquiry.node)]
    }

    /// Cancels the liveness check of a node's original process instance.
    mutating func cancel(_ node: NodeID) { inquiries.end(node) }

    /// Restarts all timeouts after this process was stalled: answers may be waiting unread.
    mutating func forgiveStall(context: NodeContext) {
        inquiries.prolong(until: context.now + context.configuration.instanceTimeout)
    }

    /// The message that refuses a peer's process as a duplicate; `nil` if `duplicate` is in fact
    /// the peer's accepted process.
    ///
    /// Pass only an `address` that the duplicate replied from, so that no third party is flooded.
    func refusal(
        of duplicate: BootID, _ node: NodeID, at address: PeerAddress, sessions: PeerSessions,
        table: MemberTable, context: NodeContext
    ) -> Outgoing? {
        guard let original = sessions.knownInstance(of: node, table: table, context: context),
            original.boot != duplicate
        else { return nil }
        return .toAddress(
            .refusal(of: duplicate, original: original.boot, at: original.address), node,
            at: address,
            via: .datagram)
    }

    /// Starts checking whether a peer's accepted daemon process is still alive, unless a check is
    /// running or just succeeded.
    private mutating func inquire(
        about node: NodeID, _ original: PeerSessions.Instance, sessions: PeerSessions,
        context: inout NodeContext, emit: (GossipEffect) -> Void
    ) -> [Outgoing] {
        let (now, timeout) = (context.now, context.configuration.instanceTimeout)
        guard inquiries[node] == nil else { return [] }
        if let last = sessions[node]?.vouchedAt, now - last < timeout { return [] }
        let nonce = context.mutation.isOn(.believesOldAnswers) ? 1 : context.random.next()
        let inquiry = Inquiry(
            node: node, boot: original.boot, address: original.address, number: nonce, begun: now,
            endsAt: now + timeout, nextAsk: now)
        guard inquiries.begin(inquiry) else {
            emit(.dropped(reason: "busy"))
            return []
        }
        return challenge(inquiry, context: context)
    }

    private mutating func challenge(_ inquiry: Inquiry, context: NodeContext) -> [Outgoing] {
        inquiries.ask(
            inquiry.node, at: context.now,
            interval: context.configuration.instanceTimeout / Inquiry.asksMax)
        // The first challenge also goes by stream, in case only datagrams are lost.
        let channels: [Channel] = inquiry.asked == 0 ? [.datagram, .stream] : [.datagram]
        return channels.map {
            .toAddress(
                .challenge(number: inquiry.number, boot: inquiry.boot), inquiry.node,
                at: inquiry.address, via: $0)
        }
    }
}

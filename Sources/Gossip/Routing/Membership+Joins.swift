import Model

/// Routes join events: to `Joiner` when this node joins, and to `Sponsor` when another node asks to
/// join.
extension Membership {
    // MARK: Joining

    mutating func beginJoin(seeds: [PeerAddress], token: JoinToken, emit: (GossipEffect) -> Void) {
        guard !isMember, !seeds.isEmpty else { return emit(.joinUnreachable) }
        joiner = Joiner(seeds: seeds, token: token, context: &context)
        continueJoin(emit: emit)
    }

    mutating func continueJoin(emit: (GossipEffect) -> Void) {
        switch joiner?.step(alive: local.alive, identity: identity, context: context) {
        case nil: break
        case .ask(let request): send(request, emit: emit)
        case .giveUp(let report):
            joiner = nil
            emit(report)
        }
    }

    /// Handles a packet before this node belongs to a cluster.
    mutating func receiveAsJoiner(_ packet: Packet, emit: (GossipEffect) -> Void) {
        guard joiner != nil else { return emit(.dropped(reason: "not a member yet")) }
        guard
            let outcome = joiner?.receive(
                packet, scheme: identity.scheme, context: context, emit: emit)
        else { return }
        joiner = nil
        switch outcome {
        case .refused(let refusal): emit(.joinRefused(refusal))
        case .admitted(let welcome) where releases.isTooOld(welcome.sponsorVersion):
            emit(.joinRefused(.olderSponsor))
        case .admitted(let welcome): completeJoin(welcome, emit: emit)
        }
    }

    private mutating func completeJoin(_ welcome: Joiner.Welcome, emit: (GossipEffect) -> Void) {
        let sponsor = welcome.envelope.sender
        identity.adopt(welcome.ring)
        sessions.acceptSponsor(welcome.envelope, at: context.now)
        detector = FailureDetector(context: context)
        antiEntropy.didJoin(context: context)
        enterCluster()
        emit(
            .persist(
                bootstrapRows + welcome.ringChanges.map(MembershipRows.ringChange)
                    + welcome.admissions.map(MembershipRows.admission)))
        for certificate in welcome.ringChanges { emit(.ringChanged(certificate.ringChange)) }
        merge(welcome.memberList, from: sponsor, emit: emit)
        disseminator.didJoin(at: context.now)
        if JoinAllowance.applies(to: table, context: context) {
            detector.expectUnknownJoiners(context: context)
        }
        emit(.joined(sponsor: sponsor))
    }

    // MARK: Sponsoring

    mutating func answerJoiner(
        _ request: GossipMessage.JoinRequest, packet: [UInt8], emit: (GossipEffect) -> Void
    ) {
        let sponsor = Sponsor(request, packet: packet)
        let actions = sponsor.decide(
            tokens: tokens, releases: releases, localIPs: localIPs, identity: &identity,
            context: context, emit: emit)
        for action in actions {
            switch action {
            case .send(let outgoing): send(outgoing, emit: emit)
            case .lookUp(let node): lookUpSender(node, emit: emit)
            case .spread(let admission): spread(admission)
            case .refuse(let reason): refuse(sponsor, reason, emit: emit)
            case .welcome:
                merge([.alive(request.alive)], from: nil, emit: emit)
                send(sponsor.welcome(table: table, identity: identity), emit: emit)
                disseminator.sponsor(request.key.id, context: context)
            }
        }
    }

    mutating func refuse(_ sponsor: Sponsor, _ reason: JoinRefusal, emit: (GossipEffect) -> Void) {
        send(sponsor.refusal(reason, identity: identity), emit: emit)
        emit(.dropped(reason: "join refused"))
    }
}

import Model

/// Routes rumours to the components that check them, and accepted ones to the disseminator.
extension Membership {
    /// A digest of the members' own statements and the key-ring changes.
    var fingerprint: UInt64 { table.fingerprint ^ identity.fingerprint }

    mutating func spread(_ rumour: Rumour) { disseminator.spread(rumour, context: context) }

    mutating func spread(_ admission: Admission) {
        let isCrowd = disseminator.spread(
            admission, isHealthy: detector.isHealthy, table: table, context: context)
        if isCrowd { detector.expectUnknownJoiners(context: context) }
    }

    // MARK: Incoming rumours

    /// Merges rumours: key-ring changes, then admissions, then the statements that depend on them.
    ///
    /// The first forged rumour ends the merge, which bounds wasted signature checks. Honest members
    /// forward only what they have verified.
    mutating func merge(
        _ rumours: [Rumour], from sender: NodeID?, isMemberList: Bool = false,
        emit: (GossipEffect) -> Void
    ) {
        guard !rumours.isEmpty else { return }
        for case .ringChange(let certificate) in rumours {
            let verdict = identity.check(certificate, context: context)
            guard verdict != .forged else { return emit(.dropped(reason: "forged statement")) }
            if verdict == .apply { apply(certificate, emit: emit) }
        }
        guard !isStopped else { return }
        var leaves: [NodeID: LeaveStatement] = [:]
        for case .leave(let leave) in rumours { leaves[leave.subject] = leave }
        let (added, isForged) = identity.add(rumours.compactMap(\.admission))
        for admission in added {
            emit(.persist([MembershipRows.admission(admission)]))
            if leaves[admission.nodeKey.id] == nil { spread(admission) }
        }
        guard !isForged else { return emit(.dropped(reason: "forged statement")) }
        var accusationCounts: [NodeID: Int] = [:]
        for case .suspect(let accusation) in rumours {
            accusationCounts[accusation.subject, default: 0] += 1
        }
        func origin(of accusation: SuspectStatement) -> SuspicionRules.Origin {
            if isMemberList { return .memberList }
            let count = accusationCounts[accusation.subject, default: 0]
            return count >= Accusations.quorum ? .quorum : .single
        }
        for rumour in rumours {
            let isValid =
                switch rumour {
                case .admission, .ringChange: true
                case .alive(let alive):
                    merge(alive, leave: leaves[alive.subject], from: sender, emit: emit)
                case .leave(let leave): merge(leave, emit: emit)
                case .suspect(let accusation):
                    merge(accusation, origin: origin(of: accusation), from: sender, emit: emit)
                }
            guard isValid || identity.isSignedWithRetiredKey(rumour) else {
                return emit(.dropped(reason: "forged statement"))
            }
        }
    }

    /// Merges an alive message; returns `false` if it is forged.
    private mutating func merge(
        _ alive: AliveStatement, leave: LeaveStatement?, from sender: NodeID?,
        emit: (GossipEffect) -> Void
    ) -> Bool {
        guard alive.subject != id else {
            return perform(
                local.check(alive, identity: identity, at: context.now, emit: emit), emit: emit)
        }
        switch table.screen(alive, identity: identity, context: context, emit: emit) {
        case .forged: return false
        case .ignored: break
        case .unknownSubject:
            if let sender { lookUp(alive.subject, asking: sender, emit: emit) }
        case .accepted(let metadata):
            let decision = arbiter.arbitrate(
                alive, sessions: &sessions, table: table, key: identity.key, context: &context,
                emit: emit)
            if case .wait(let challenges) = decision {
                send(challenges, emit: emit)
            } else if let leave, table.isOverridden(alive, by: leave, identity: identity) {
                apply(alive, metadata, leave: leave, emit: emit)
            } else {
                apply(alive, metadata, leave: nil, emit: emit)
            }
        }
        return true
    }

    private mutating func merge(_ leave: LeaveStatement, emit: (GossipEffect) -> Void) -> Bool {
        guard leave.subject != id else {
            return perform(local.check(leave, identity: identity), emit: emit)
        }
        switch table.merge(leave, identity: identity, context: context, emit: emit) {
        case .forged: return false
        case .ignored, .unknownSubject: break
        case .accepted: spread(.leave(leave))
        }
        return true
    }

    private mutating func merge(
        _ accusation: SuspectStatement, origin: SuspicionRules.Origin, from sender: NodeID?,
        emit: (GossipEffect) -> Void
    ) -> Bool {
        guard accusation.subject != id else {
            if local.hasRefuted(accusation) { disseminator.repeatRefutation(to: sender) }
            let verdict = local.check(accusation, identity: identity, context: context, emit: emit)
            return perform(verdict, emit: emit)
        }
        let actions = detector.accused(
            accusation, origin: origin, table: &table, identity: identity, context: context,
            emit: emit)
        perform(actions ?? [], emit: emit)
        return actions != nil
    }

    /// Passes another member's verified alive message to each component that tracks members.
    mutating func apply(
        _ alive: AliveStatement, _ metadata: NodeMetadata, leave: LeaveStatement?,
        emit: (GossipEffect) -> Void
    ) {
        let previous = table.state(of: alive.subject)
        if let known = table[alive.subject] { sessions.keepAddress(in: known.alive) }
        detector.willApply(alive, to: table, context: context)
        datagrams.note(alive.subject, metadata)
        table.apply(
            alive, metadata, leave: leave, isTooOld: releases.isTooOld(metadata.version),
            at: context.now, emit: emit)
        detector.addToRound(alive.subject, previous: previous, table: table, context: &context)
        disseminator.spread(
            alive, leave: leave, isNewMember: previous == nil, table: table, context: context)
    }

    // MARK: This node's own statements

    /// Acts on an alive, leave or suspect message about this node; returns `false` if the message
    /// is forged.
    private mutating func perform(
        _ verdict: LocalMember.Verdict, emit: (GossipEffect) -> Void
    ) -> Bool {
        switch verdict {
        case .forged: return false
        case .ignore: break
        case .override(let incarnation, let address):
            if let address { perform([.query(address)], emit: emit) }
            announce(above: incarnation, emit: emit)
        case .refute(let incarnation):
            detector.wasSuspected()
            announce(above: incarnation, emit: emit)
            // Other members' suspicion timers are running, so also send the refutation directly.
            if !detector.isCongested(at: context.now), local.admitsDirectRefutation(at: context.now)
            {
                tellDirectly(.alive(local.alive), emit: emit)
            }
        case .leave:
            leave(emit: emit)
        }
        return true
    }

    mutating func enterCluster() {
        local.enter(&table, identity: identity, at: context.now)
        spread(.alive(local.alive))
    }

    mutating func announce(above incarnation: UInt64, emit: (GossipEffect) -> Void) {
        let alive = local.announce(
            above: incarnation, table: &table, identity: identity, emit: emit)
        if let alive { spread(.alive(alive)) }
    }

    mutating func move(to address: PeerAddress, usualIP: [UInt8]?, emit: (GossipEffect) -> Void) {
        guard !local.isLeaving else { return }
        local.move(to: address, usualIP: usualIP, emit: emit)
        duplicates.ownAddress = address
        guard isMember else { return }
        announce(above: local.alive.incarnation, emit: emit)
        tellDirectly(.alive(local.alive), emit: emit)
    }

    mutating func leave(emit: (GossipEffect) -> Void) {
        guard
            let leave = local.leave(table: &table, identity: identity, context: context, emit: emit)
        else { return }
        tellDirectly(.leave(leave), emit: emit)
        spread(.leave(leave))
    }

    private mutating func tellDirectly(_ rumour: Rumour, emit: (GossipEffect) -> Void) {
        for member in table.drawOthers(LocalMember.directRecipientsMax, using: &context.random) {
            send(.rumours([rumour]), to: member, via: .datagram, emit: emit)
        }
    }
}

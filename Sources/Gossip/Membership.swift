package import Model

/// One node's membership protocol: who is a member, who is alive, and whose packets are accepted.
///
/// The rules are in stateful components. This type passes events to them and performs the actions
/// that they return, in order; the extensions in `Routing/` do that topic by topic.
///
/// Source: Das, Gupta, Motivala, "SWIM" (DSN 2002); Dadgar, Phillips, Currey, "Lifeguard" (2017).
/// Deviations: no single member's claim makes another dead, and only a suspicion that witnesses
/// have confirmed is gossiped; members sign their own statements and indirect acks; probes carry a
/// fingerprint of the member list; reconnection to dead members never ends.
package struct Membership: Sendable {
    var context: NodeContext

    // Identity: keys, joins and process instances.
    var identity: Identity
    var tokens = TokenStore()
    /// The join in progress.
    var joiner: Joiner?
    var introducer: Introducer
    var duplicates: DuplicateDetector
    var arbiter = InstanceArbiter()
    var releases: ReleaseFilter

    // Transport: packet authentication and encryption.
    var authenticator: PacketAuthenticator
    var sessions = PeerSessions()
    var sealer: PacketSealer
    var datagrams = DatagramWatch()

    // SWIM: who is alive.
    var local: LocalMember
    var table: MemberTable
    var detector: FailureDetector
    var relays = Relays()
    var disseminator = Disseminator()
    var antiEntropy: AntiEntropy

    /// The machine's addresses, if only nodes on this machine may join.
    package var localIPs: [[UInt8]]?

    /// Whether the node has stopped permanently: as a duplicate, after eviction or failure, or because
    /// another process rotated its key.
    private(set) var isStopped = false

    /// Starts as the bootstrap node, as a member restored from disk, or outside any cluster.
    ///
    /// Pass `genesis` only on the bootstrap node's first start; otherwise it is read from the rows
    /// of `.identity`.
    ///
    /// - Throws: A `CodecError` when a row can't be read, and `outOfBounds` when the metadata is
    ///   not within its bounds (`NodeMetadata.isWithinBounds`).
    package init(
        key first: NodeKey, next: NodeKey? = nil, bootID: BootID, scheme: any SignatureScheme,
        configuration: GossipConfiguration, metadata: NodeMetadata, advertise: PeerAddress,
        genesis: Genesis?, restored image: DurableImage, seed: UInt64, wallTime: WallTime,
        at now: Instant
    ) throws(CodecError) {
        guard metadata.isWithinBounds else { throw .outOfBounds }
        let rows = try MembershipRows(image)
        let id = rows.owner ?? first.id
        let alive = AliveStatement(
            subject: id, incarnation: 1, boot: bootID, address: advertise,
            metadata: metadata.encoded)
        context = NodeContext(
            id: id, boot: bootID, configuration: configuration, seed: seed, wallTime: wallTime,
            at: now)
        identity = Identity(id: id, key: first, nextKey: next, scheme: scheme)
        introducer = Introducer(at: now)
        duplicates = DuplicateDetector(ownAddress: advertise, at: now)
        releases = ReleaseFilter(ownVersion: metadata.version, mutation: configuration.mutation)
        authenticator = PacketAuthenticator(at: now)
        sealer = PacketSealer(scheme: scheme, at: now)
        local = LocalMember(alive: alive, metadata: metadata, at: now)
        table = MemberTable(owner: id)
        detector = FailureDetector(context: context)
        antiEntropy = AntiEntropy(context: context)
        guard let genesis = genesis ?? rows.genesis else { return }
        identity.restore(rows, genesis: genesis, context: context)
        tokens = TokenStore(rows.tokens)
        local.restore(rows)
        duplicates.restore(rows, context: context)
        detector.restore(rows, into: &table, identity: identity, context: &context)
        antiEntropy.didRestore(table, at: now)
        table.forEach { datagrams.note($0.id, $0.metadata) }
        isStopped = identity.ownEviction != nil || identity.isSuperseded
        enterCluster()
    }

    // MARK: Events

    /// Handles one event; passes the effects to `emit` in the order in which to perform them.
    package mutating func handle(
        _ event: GossipEvent, at now: Instant, emit: (GossipEffect) -> Void
    ) {
        noteStall(until: now)
        context.advance(to: now)
        guard !isStopped else { return }
        identity.reportRestoredRotation(emit: emit)
        if !isProving { local.saveIfNeeded(emit: emit) }
        switch event {
        case .received(let bytes, let source, let channel):
            let packet = Packet(bytes: bytes, source: source, channel: channel)
            if authenticator.admits(packet, at: context.now, emit: emit) {
                open(packet, emit: emit)
            }
        case .streamEnded(let member):
            perform(detector.streamEnded(with: member, table: table, context: &context), emit: emit)
        case .send(let payload, let peer, let channel):
            if context.mutation.isOn(.starvesPayloads), !disseminator.isEmpty { break }
            if releases.isTooOld(table.version(of: peer)) { break }
            let channel = datagrams.needsStream(to: peer, table: table) ? .stream : channel
            send(.application(payload[...]), to: peer, via: channel, emit: emit)
        case .join(let seeds, let token):
            beginJoin(seeds: seeds, token: token, emit: emit)
        case .leave:
            leave(emit: emit)
        case .updateMetadata(let newer):
            if local.update(newer, emit: emit) {
                announce(above: local.alive.incarnation, emit: emit)
            }
        case .move(let address, let usualIP):
            move(to: address, usualIP: usualIP, emit: emit)
        case .changeRing(let ringChange):
            committed(ringChange, emit: emit)
        case .sendRingChanges(let ringChanges, let member):
            for certificate in ringChanges.compactMap(identity.certify) {
                send(.rumours([.ringChange(certificate)]), to: member, via: .stream, emit: emit)
            }
        case .voters(let list):
            identity.setVoters(list, emit: emit)
        case .wallClock(let time):
            context.setWallClock(time)
        case .deadlineReached:
            deadlineReached(emit: emit)
        }
    }

    /// Stops sending and receiving permanently.
    package mutating func stop() { isStopped = true }

    // MARK: Deadlines

    /// When the next `.deadlineReached` is due, if ever.
    package var nextDeadline: Instant? {
        if isStopped { return nil }
        if let due = joiner?.nextDeadline { return due }
        guard isMember else { return nil }
        if let due = duplicates.nextDeadline { return due }
        var next = detector.nextDeadline(table: table, context: context)
        next.bringForward(to: relays.nextDue)
        next.bringForward(to: arbiter.nextDeadline)
        next.bringForward(to: antiEntropy.nextDeadline)
        next.bringForward(to: disseminator.nextDeadline)
        next.bringForward(to: local.leaveDeadline)
        return next
    }

    private mutating func deadlineReached(emit: (GossipEffect) -> Void) {
        if joiner != nil { return continueJoin(emit: emit) }
        let now = context.now
        guard let due = nextDeadline, due <= now else { return }
        if isProving {
            return perform(duplicates.continueStartupCheck(context: context), emit: emit)
        }
        if detector.forgiveStall(table: &table, context: context) {
            arbiter.forgiveStall(context: context)
        }
        local.finishLeaving(at: now, emit: emit)
        timeOutProbes(emit: emit)
        send(relays.timeOut(table: table, at: now), emit: emit)
        for inquiry in arbiter.inquiries.due(at: now) {
            perform(arbiter.timeOut(inquiry, sessions: sessions, context: context), emit: emit)
        }
        perform(detector.advanceSuspicions(table: &table, context: context, emit: emit), emit: emit)
        if detector.isRoundProbeDue(at: now) { probeNext(emit: emit) }
        perform(detector.probeSuspects(table: table, context: &context), emit: emit)
        if let partner = antiEntropy.duePartner(table: table, context: &context) {
            sendMemberList(to: partner, wantsReply: true, emit: emit)
        }
        if detector.isReconnectionDue(at: now) { reconnect(emit: emit) }
        disseminator.pace(detector.gossipPause(context: context), at: now)
        let gossip = disseminator.gossip(
            own: local.alive, table: table, sessions: sessions, context: &context)
        send(gossip, emit: emit)
        send(disseminator.updateJoiners(at: now), emit: emit)
    }

    /// Tells the failure detector how overdue the next deadline is, so that it can detect a stall.
    ///
    /// This runs before every event, so a stall is noticed even when queued packets arrive first.
    /// The delay is measured from the deadline or the previous event, whichever is later, since new
    /// accusations can move a suspicion's deadline into the past.
    private mutating func noteStall(until now: Instant) {
        guard detector.isStall(now - context.now, context: context), isMember, !isProving,
            let due = nextDeadline
        else { return }
        detector.noteDelay(now - max(due, context.now), context: context)
    }
}

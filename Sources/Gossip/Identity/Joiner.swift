import Model

/// The joiner's side of a join: presents a token to each seed in turn, and verifies the reply.
struct Joiner: Sendable {
    /// What to do when `nextDeadline` has come.
    enum Step {
        case ask(Outgoing)
        /// All join attempts have failed; emit this effect.
        case giveUp(GossipEffect)
    }

    /// The result of a join request that a seed has answered.
    enum Outcome {
        case admitted(Welcome)
        case refused(JoinRefusal)
    }

    /// A verified reply that makes this node a member.
    struct Welcome {
        var ring: KeyRing
        /// The key-ring changes and admissions in `ring`, in the order in which they were added.
        var ringChanges: [KeyRingChangeCertificate]
        var admissions: [Admission]
        /// The first page of the sponsor's member list.
        var memberList: [Rumour]
        /// The reply's envelope, which names the sponsor.
        var envelope: Envelope

        /// The sponsor's version, if its alive message is on the first page.
        var sponsorVersion: String? {
            for case .alive(let alive) in memberList where alive.subject == envelope.sender {
                return (try? NodeMetadata(decoding: alive.metadata))?.version
            }
            return nil
        }
    }

    private let seeds: [PeerAddress]
    private let token: JoinToken
    /// The reply must echo this nonce, so that a replayed reply has no effect.
    private let nonce: UInt64
    /// How many requests were sent.
    private(set) var attemptCount = 0
    /// When the next seed is asked, or the join is given up.
    private(set) var nextDeadline: Instant
    /// The last refusal that allowed a retry; reported if the join times out.
    private var refusal: JoinRefusal?
    /// How often a seed was found busy.
    private var busyCount = 0

    /// The most seeds that are asked.
    static let seedsMax = 16
    /// How often the wait for a busy seed doubles.
    private static let doublingsMax = 5

    /// Starts a join, with the first request due at once; `seeds` must not be empty.
    init(seeds: [PeerAddress], token: JoinToken, context: inout NodeContext) {
        self.seeds = Array(seeds.prefix(Joiner.seedsMax))
        self.token = token
        nonce = context.random.next()
        nextDeadline = context.now
    }

    /// Asks the next seed or gives up; `nil` before the deadline.
    mutating func step(alive: AliveStatement, identity: Identity, context: NodeContext) -> Step? {
        guard nextDeadline <= context.now else { return nil }
        guard attemptCount < max(context.configuration.joinAttemptsMax, seeds.count) else {
            return .giveUp(refusal.map(GossipEffect.joinRefused) ?? .joinUnreachable)
        }
        let seed = seeds[attemptCount % seeds.count]
        attemptCount += 1
        nextDeadline = context.now + context.configuration.joinTimeout
        let (key, scheme) = (identity.key, identity.scheme)
        let request = GossipMessage.JoinRequest(
            key: key.publicKey, number: nonce, invitation: token.invitation,
            tokenSignature: scheme.sign(
                Admission.tokenStatement(nodeKey: key.publicKey, cluster: token.cluster),
                secret: scheme.keyPair(seed: token.seed).secret),
            alive: alive.signed(by: key, in: token.cluster))
        return .ask(.toAnyKey(.joinRequest(request), .none, at: seed, cluster: token.cluster))
    }

    /// Doubles the wait for a seed that holds the connection, but has not answered; returns whether
    /// it is the first such seed.
    ///
    /// Such a seed still has the earlier requests, and answers each with its whole member list.
    mutating func awaitBusySeed(_ seed: PeerAddress, context: NodeContext, at now: Instant) -> Bool
    {
        guard seeds.contains(seed), refusal == nil, !context.mutation.isOn(.hurriesBusySeed) else {
            return false
        }
        busyCount += 1
        let round = context.configuration.joinTimeout * (1 << min(busyCount, Joiner.doublingsMax))
        nextDeadline = max(nextDeadline, now + round / seeds.count)
        return busyCount == 1
    }

    /// Handles the reply to this node's join request, and drops all other packets; returns `nil`
    /// until the join has succeeded or failed.
    mutating func receive(
        _ packet: Packet, scheme: any SignatureScheme, context: NodeContext,
        emit: (GossipEffect) -> Void
    ) -> Outcome? {
        guard packet.channel == .stream,
            let envelope = Envelope.open(packet.bytes, cluster: token.cluster),
            let key = GossipMessage.claimedKey(in: envelope.payload),
            Envelope.isGenuine(packet.bytes, by: key, to: context.id, via: .stream, scheme: scheme),
            let message = try? GossipMessage(decoding: envelope.payload)
        else {
            emit(.dropped(reason: "not a member yet"))
            return nil
        }
        switch message {
        case .joinReply(_, nonce, let genesis, let memberList):
            let welcome = verify(
                genesis, memberList, envelope, by: key, scheme: scheme, context: context)
            if let welcome { return .admitted(welcome) }
            emit(.dropped(reason: "bad join reply"))
        case .joinRefused(_, nonce, let refusal):
            guard refusal.isProvisional else { return .refused(refusal) }
            // Keep trying: a seed may soon learn of the token's issuer, or the issuer may reply.
            self.refusal = refusal
        default:
            emit(.dropped(reason: "not a member yet"))
        }
        return nil
    }

    /// Builds the key ring from a reply; its admissions must certify both the sponsor and this node.
    private func verify(
        _ genesis: Genesis, _ memberList: [Rumour], _ envelope: Envelope, by sponsor: PublicKey,
        scheme: any SignatureScheme, context: NodeContext
    ) -> Welcome? {
        // The token has the hash of the cluster's genesis, so no other genesis can be substituted.
        guard genesis.clusterID == token.cluster else { return nil }
        var ring = KeyRing(genesis: genesis, scheme: scheme)
        ring.mutation = context.mutation
        // A joiner does not know the voters, so it trusts key-ring changes only from its token's
        // issuer.
        var ringChanges: [KeyRingChangeCertificate] = []
        if envelope.sender == token.invitation.inviter {
            for case .ringChange(let certificate) in memberList
            where ring.changeRing(certificate) != nil {
                ringChanges.append(certificate)
            }
        }
        let (admissions, isForged) = ring.add(contentsOf: memberList.compactMap(\.admission))
        // `isInvitationValid` rejects a sponsor that poses as the issuer with a stolen, retired
        // key, because that key did not sign the token.
        guard !isForged, ring[envelope.sender] == sponsor, ring[context.id] != nil,
            ring.isInvitationValid(token.invitation)
        else { return nil }
        return Welcome(
            ring: ring, ringChanges: ringChanges, admissions: admissions, memberList: memberList,
            envelope: envelope)
    }
}

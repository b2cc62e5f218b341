import Model

/// The member's side of one join: admits the joiner, forwards its request to the token's issuer, or
/// refuses it.
struct Sponsor {
    /// A step in answering a join request; steps are performed in order.
    enum Action {
        case send(Outgoing)
        /// Ask other members for the given node's admission.
        case lookUp(NodeID)
        /// Gossip the new admission.
        case spread(Admission)
        /// Apply the joiner's alive message, then send it the join reply.
        case welcome
        /// Tell the joiner that it is refused, for this reason.
        case refuse(JoinRefusal)
    }

    private let request: GossipMessage.JoinRequest
    /// The signed packet that carried the request.
    private let packet: [UInt8]

    /// Wraps a join request; `packet` must be signed by the key in the request.
    init(_ request: GossipMessage.JoinRequest, packet: [UInt8]) {
        self.request = request
        self.packet = packet
    }

    /// Decides on a join request; a new admission is added to the key ring and persisted.
    func decide(
        tokens: TokenStore, releases: ReleaseFilter, localIPs: [[UInt8]]?,
        identity: inout Identity, context: NodeContext, emit: (GossipEffect) -> Void
    ) -> [Action] {
        guard let cluster = identity.cluster else { return [] }
        let joiner = request.key.id
        guard !identity.isEvicted(joiner) else { return [.refuse(.evicted)] }
        guard joiner != identity.id, request.alive.subject == joiner,
            let metadata = try? NodeMetadata(decoding: request.alive.metadata),
            identity.scheme.verify(
                request.alive.signature[...], of: request.alive.statement(in: cluster),
                by: request.key)
        else { return [.refuse(.malformed)] }
        // Refuse before forwarding, since the token's issuer may be old enough to admit the joiner.
        if releases.isTooOld(metadata.version), holdsValidToken(identity) {
            emit(.olderJoinerRefused(name: metadata.name, version: metadata.version))
            return [.refuse(.olderVersion)]
        }
        if let known = identity.key(of: joiner) {
            return known == request.key ? readmit(identity) : [.refuse(.retiredKey)]
        }
        if let objection = objection(tokens: tokens, identity: identity, context: context) {
            return objection
        }
        let address = request.alive.address
        if let localIPs, !address.isLoopback, !localIPs.contains(address.ip) {
            emit(.remoteJoinerRefused(at: address))
            return [.refuse(.loopbackMember)]
        }
        guard let admission = identity.admit(request) else { return [.refuse(.badToken)] }
        emit(.persist([MembershipRows.admission(admission)]))
        return [.spread(admission), .welcome]
    }

    /// The messages that admit a joiner and carry the whole member list.
    ///
    /// The first holds the admissions that certify the joiner and this node. The others are
    /// ordinary pages of the member list.
    func welcome(table: MemberTable, identity: Identity) -> [Outgoing] {
        guard let ring = identity.ring else { return [] }
        let joiner = request.key.id
        let own = ring.chain(of: identity.id)
        let sent = Set(own.map(\.nodeKey.id))
        let joiners = ring.chain(of: joiner).filter { !sent.contains($0.nodeKey.id) }
        let pages = MemberListPages.all(
            beginningWith: own + joiners, table: table, identity: identity)
        let reply = GossipMessage.joinReply(
            key: identity.key.publicKey, number: request.number, ring.genesis, pages[0])
        return [.toAddress(reply, joiner, at: request.alive.address, via: .stream)]
            + pages.dropFirst().map {
                .toMember(.exchange($0, wantsReply: false), joiner, via: .stream)
            }
    }

    /// The message that tells the joiner why it is not admitted.
    ///
    /// It is signed for the cluster that the joiner asked for, since the joiner accepts no other.
    /// The receiver's key is not checked: it may be retired, and a refusal is no secret.
    func refusal(_ reason: JoinRefusal, identity: Identity) -> Outgoing {
        .toAnyKey(
            .joinRefused(key: identity.key.publicKey, number: request.number, reason),
            request.key.id, at: request.alive.address, cluster: request.invitation.cluster)
    }

    /// Answers a joiner that is admitted already.
    ///
    /// The request is also forwarded to the token's issuer. A joiner accepts key rotations only
    /// from the issuer, and without them this node's reply may look forged.
    private func readmit(_ identity: Identity) -> [Action] {
        guard identity.ring?.ringChanges.isEmpty == false,
            request.invitation.inviter != identity.id,
            holdsValidToken(identity)
        else { return [.welcome] }
        return forward(then: .welcome)
    }

    /// The actions that refuse or forward a join request; `nil` if this node may admit the joiner.
    private func objection(
        tokens: TokenStore, identity: Identity, context: NodeContext
    ) -> [Action]? {
        let issuer = request.invitation.inviter
        guard request.invitation.cluster == identity.cluster else {
            return [.refuse(.wrongCluster)]
        }
        guard !identity.isEvicted(issuer) else { return [.refuse(.evictedInviter)] }
        guard identity.key(of: issuer) != nil else {
            // The join token's issuer may itself have just joined, so ask other members for the
            // issuer's admission.
            return [.lookUp(issuer), .refuse(.unknownInviter)]
        }
        guard holdsValidToken(identity) else { return [.refuse(.badToken)] }
        if issuer == identity.id {
            let wall = context.wallTime(at: context.now)
            if let refusal = tokens.refusal(of: request.invitation, at: wall, identity: identity) {
                return [.refuse(refusal)]
            }
        } else if !context.mutation.isOn(.admitsByAnyToken) {
            // Until the token's issuer replies, a provisional refusal tells the joiner to wait.
            return forward(then: .refuse(.inviterAsked))
        }
        guard identity.mayAdmit(at: context.now) else { return [.refuse(.inviterAsked)] }
        return identity.ring?.isFull == true ? [.refuse(.full)] : nil
    }

    /// Forwards a join request to the token's issuer, which answers the joiner directly.
    ///
    /// Only requests that prove the token's secret are forwarded, so others cannot flood the
    /// issuer.
    private func forward(then next: Action) -> [Action] {
        guard packet.count <= GossipMessage.joinRequestSizeBytesMax else {
            return [.refuse(.malformed)]
        }
        return [
            .send(.toMember(.passedOn(packet[...]), request.invitation.inviter, via: .stream)),
            next,
        ]
    }

    /// Whether a member has issued the token, and the joiner knows its secret.
    private func holdsValidToken(_ identity: Identity) -> Bool {
        guard let ring = identity.ring else { return false }
        return ring.isInvitationValid(request.invitation)
            && identity.scheme.verify(
                request.tokenSignature[...],
                of: Admission.tokenStatement(nodeKey: request.key, cluster: ring.cluster),
                by: request.invitation.tokenKey)
    }
}

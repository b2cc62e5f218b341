import Model

/// Checks incoming packets, cheapest check first: size, rate, replay, encryption, signature.
///
/// An unauthenticated peer may send only a join request or an introduction, and only by stream.
struct PacketAuthenticator: Sendable {
    enum Verdict {
        case authentic(AuthenticPacket)
        /// A join request signed by the key that it contains, which need not be a member's.
        case joinRequest(GossipMessage.JoinRequest)
        /// A join request for another cluster; it is answered so that the joiner can report the cause.
        case foreignJoinRequest(GossipMessage.JoinRequest)
        case introduction(Introduction)
        /// Drop the packet for this reason.
        case drop(String)
        /// The key ring has no admission of the sender.
        case unknownSender(NodeID)
        /// A stream frame that claims to come from an evicted node.
        case evicted(Envelope)
        /// The packet is signed with a key that the sender has since replaced.
        case retiredKey(NodeID)
        /// The packet is forged, or signed with a new key that this node has not heard of.
        case badSignature(NodeID)
        /// The datagram is signed by a member but encrypted for another key: one side has missed
        /// the other's key rotation.
        case undecryptable(Envelope)
    }

    // A datagram's source address can be spoofed, and a stream's cannot. Separate limits keep a
    // datagram flood from using up a member's stream allowance.
    private var datagramLimiter: SourceLimiter
    private var streamLimiter: SourceLimiter
    /// Limits join requests and introductions, from all sources together.
    private var unauthenticatedLimit: RateLimit
    /// Limits signature checks of datagrams that fail decryption.
    private var undecryptableLimit: RateLimit
    /// Whether all packets are ignored; only a mutation sets it.
    private var isDeaf = false

    init(at now: Instant) {
        datagramLimiter = SourceLimiter(at: now)
        streamLimiter = SourceLimiter(at: now)
        unauthenticatedLimit = RateLimit(
            perSecond: GossipConfiguration.unauthenticatedPerSecondMax, at: now)
        undecryptableLimit = RateLimit(
            perSecond: GossipConfiguration.undecryptablePerSecondMax, at: now)
    }

    /// Whether a packet is within the size limit and its source's rate limit; reports a drop if
    /// not.
    mutating func admits(_ packet: Packet, at now: Instant, emit: (GossipEffect) -> Void) -> Bool {
        let isDatagram = packet.channel == .datagram
        let sizeBytesMax = isDatagram ? Channel.datagramSizeBytesMax : Channel.frameSizeBytesMax
        guard packet.bytes.count <= sizeBytesMax else {
            emit(.dropped(reason: "oversize"))
            return false
        }
        guard !isDeaf else { return false }
        let isAdmitted =
            isDatagram
            ? datagramLimiter.admits(packet.source, at: now)
            : streamLimiter.admits(packet.source, at: now)
        if !isAdmitted { emit(.dropped(reason: "rate")) }
        return isAdmitted
    }

    /// Authenticates the sender of a packet, and decodes its message.
    mutating func authenticate(
        _ packet: Packet, in cluster: ClusterID, sessions: inout PeerSessions,
        sealer: inout PacketSealer, identity: Identity, context: NodeContext
    ) -> Verdict {
        let (channel, now) = (packet.channel, context.now)
        guard let envelope = Envelope.open(packet.bytes, cluster: cluster) else {
            return foreign(packet, scheme: identity.scheme, at: now)
        }
        guard !identity.isEvicted(envelope.sender) else {
            return evicted(packet, envelope, identity: identity, at: now)
        }
        guard let key = identity.key(of: envelope.sender) else {
            return unauthenticated(packet, envelope, identity: identity, at: now)
        }
        if channel == .stream, GossipMessage.isIntroduction(envelope.payload) {
            return introduction(packet, envelope, identity: identity, at: now)
        }
        guard envelope.sender != context.id || envelope.boot != context.boot else {
            return .drop("own packet")
        }
        guard sessions.isFresh(envelope, via: channel, at: now) else { return .drop("replay") }
        // Decrypt first: that is far cheaper than a signature check, and fails for non-members.
        let payload = sealer.plaintext(of: envelope, via: channel, from: key, to: identity.key)
        guard payload != nil || undecryptableLimit.admits(at: now) else {
            return .drop("wrong veil")
        }
        guard
            Envelope.isGenuine(
                packet.bytes, by: key, to: context.id, via: channel, scheme: identity.scheme)
        else { return wronglySigned(packet, envelope, identity: identity, at: now) }
        guard let payload else { return .undecryptable(envelope) }
        guard let message = try? GossipMessage(decoding: payload) else {
            isDeaf = context.mutation.isOn(.stopsAtMalformed)
            return .drop("malformed")
        }
        return .authentic(
            AuthenticPacket(
                raw: packet, sender: envelope.sender, boot: envelope.boot,
                counter: envelope.counter, message: message))
    }

    /// Reads a join request that another member forwarded here because this node issued the
    /// joiner's token.
    mutating func forwardedJoinRequest(
        _ bytes: [UInt8], identity: Identity, at now: Instant, emit: (GossipEffect) -> Void
    ) -> GossipMessage.JoinRequest? {
        guard unauthenticatedLimit.admits(at: now) else {
            emit(.dropped(reason: "busy"))
            return nil
        }
        guard let cluster = identity.cluster, let envelope = Envelope.open(bytes, cluster: cluster),
            let key = GossipMessage.claimedKey(in: envelope.payload), key.id == envelope.sender,
            let request = joinRequest(in: bytes, by: key, scheme: identity.scheme),
            request.invitation.inviter == identity.id
        else {
            emit(.dropped(reason: "malformed"))
            return nil
        }
        return request
    }

    // MARK: Packets that no member's current key has signed

    private mutating func foreign(
        _ packet: Packet, scheme: any SignatureScheme, at now: Instant
    ) -> Verdict {
        guard packet.channel == .stream, let payload = Envelope.payload(of: packet.bytes),
            let key = GossipMessage.claimedKey(in: payload),
            let request = joinRequest(in: packet.bytes, by: key, scheme: scheme)
        else { return .drop("foreign") }
        return unauthenticatedLimit.admits(at: now) ? .foreignJoinRequest(request) : .drop("busy")
    }

    /// Drops a packet from an evicted node, but lets a join request through so that the node is
    /// told why it is refused.
    private mutating func evicted(
        _ packet: Packet, _ envelope: Envelope, identity: Identity, at now: Instant
    ) -> Verdict {
        guard packet.channel == .stream else { return .drop("evicted") }
        guard GossipMessage.claimedKey(in: envelope.payload) != nil,
            !GossipMessage.isIntroduction(envelope.payload)
        else { return .evicted(envelope) }
        return unauthenticated(packet, envelope, identity: identity, at: now)
    }

    private mutating func wronglySigned(
        _ packet: Packet, _ envelope: Envelope, identity: Identity, at now: Instant
    ) -> Verdict {
        // This may be a member's repeated join request, whose signature covers no receiver ID.
        if packet.channel == .stream, GossipMessage.claimedKey(in: envelope.payload) != nil {
            return unauthenticated(packet, envelope, identity: identity, at: now)
        }
        let isRetired = identity.ring?.isRetiredKey(of: envelope.sender) { key in
            Envelope.isGenuine(
                packet.bytes, by: key, to: identity.id, via: packet.channel, scheme: identity.scheme
            )
        }
        return isRetired == true ? .retiredKey(envelope.sender) : .badSignature(envelope.sender)
    }

    private mutating func unauthenticated(
        _ packet: Packet, _ envelope: Envelope, identity: Identity, at now: Instant
    ) -> Verdict {
        guard packet.channel == .stream, let key = GossipMessage.claimedKey(in: envelope.payload),
            key.id == envelope.sender
        else { return .unknownSender(envelope.sender) }
        guard !GossipMessage.isIntroduction(envelope.payload) else {
            return introduction(packet, envelope, identity: identity, at: now)
        }
        guard let request = joinRequest(in: packet.bytes, by: key, scheme: identity.scheme) else {
            return .drop("unknown sender")
        }
        return unauthenticatedLimit.admits(at: now) ? .joinRequest(request) : .drop("busy")
    }

    private mutating func introduction(
        _ packet: Packet, _ envelope: Envelope, identity: Identity, at now: Instant
    ) -> Verdict {
        guard unauthenticatedLimit.admits(at: now) else { return .drop("busy") }
        // Also accept a signature without a receiver ID: the sender may know this node only as a
        // seed address.
        guard let key = GossipMessage.claimedKey(in: envelope.payload),
            [identity.id, NodeID.none].contains(where: {
                Envelope.isGenuine(
                    packet.bytes, by: key, to: $0, via: packet.channel, scheme: identity.scheme)
            }),
            case .introduction(_, let credentials)? = try? GossipMessage(decoding: envelope.payload)
        else { return .drop("bad signature") }
        let introduction = Introduction(envelope: envelope, key: key, credentials: credentials)
        return introduction.isWellFormed ? .introduction(introduction) : .drop("malformed")
    }

    /// Reads a join request that `key` has signed.
    private func joinRequest(
        in bytes: [UInt8], by key: PublicKey, scheme: any SignatureScheme
    ) -> GossipMessage.JoinRequest? {
        guard Envelope.isGenuine(bytes, by: key, to: .none, via: .stream, scheme: scheme),
            let payload = Envelope.payload(of: bytes),
            case .joinRequest(let request)? = try? GossipMessage(decoding: payload)
        else { return nil }
        return request
    }
}

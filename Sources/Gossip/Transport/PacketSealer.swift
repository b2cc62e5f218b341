import Model

/// Numbers, encrypts and signs outgoing packets, and decrypts incoming ones with the same keys.
struct PacketSealer: Sendable {
    /// The counter of the last packet sent; never reused.
    private var counter: UInt64 = 0
    private var marks: CounterMarks
    private var cipher: DatagramCipher

    init(scheme: any SignatureScheme, at now: Instant) {
        marks = CounterMarks(at: now)
        cipher = DatagramCipher(scheme: scheme)
    }

    /// Seals a message and emits it; one that has no valid receiver is skipped.
    mutating func send(
        _ outgoing: Outgoing, sessions: PeerSessions, table: MemberTable, identity: Identity,
        context: NodeContext, emit: (GossipEffect) -> Void
    ) {
        switch outgoing {
        case .toMember(let message, let member, let preferred, let source):
            guard member != identity.id, identity.ring?.isEvicted(member) == false,
                let address = sessions.address(
                    of: member, via: preferred, source: source, table: table)
            else { return }
            let payload = message.encoded
            guard payload.count + Envelope.overheadSizeBytes <= Channel.frameSizeBytesMax else {
                return emit(.dropped(reason: "oversize to send"))
            }
            let sizeBytes = payload.count + Envelope.overheadSizeBytes(via: .datagram)
            let channel = sizeBytes <= Channel.datagramSizeBytesMax ? preferred : .stream
            let bytes = seal(
                payload, to: member, via: channel, identity: identity, context: context)
            if let bytes { emit(.send(bytes, to: address, of: member, via: channel)) }
        case .toAddress(let message, let member, let address, let channel):
            let bytes = seal(
                message.encoded, to: member, via: channel, identity: identity, context: context)
            if let bytes { emit(.send(bytes, to: address, of: member, via: channel)) }
        case .toAnyKey(let message, let receiver, let address, let cluster):
            advanceCounter(at: context.now)
            let bytes = Envelope.seal(
                message.encoded, by: identity.key, boot: context.boot, counter: counter,
                cluster: cluster, to: receiver, via: .stream)
            emit(.send(bytes, to: address, of: .none, via: .stream))
        }
    }

    /// Signs a payload for one member, and encrypts it if it is a datagram.
    ///
    /// Returns `nil` outside a cluster, and for a datagram to a node whose key is unknown.
    mutating func seal(
        _ payload: [UInt8], to receiver: NodeID, via channel: Channel, identity: Identity,
        context: NodeContext
    ) -> [UInt8]? {
        guard let cluster = identity.cluster else { return nil }
        var body: [UInt8]? = payload
        if channel == .datagram {
            guard let other = identity.key(of: receiver) else { return nil }
            advanceCounter(at: context.now)
            body = cipher.encrypt(
                payload, by: identity.key, for: other, boot: context.boot, counter: counter)
        } else {
            advanceCounter(at: context.now)
        }
        guard let body else { return nil }
        return Envelope.seal(
            body, by: identity.key, boot: context.boot, counter: counter, cluster: cluster,
            to: receiver, via: channel)
    }

    /// A packet's plaintext; `nil` for a datagram that `sender` did not encrypt for `key`.
    mutating func plaintext(
        of envelope: Envelope, via channel: Channel, from sender: PublicKey, to key: NodeKey
    ) -> ArraySlice<UInt8>? {
        switch channel {
        case .datagram: cipher.decrypt(envelope, of: sender, for: key).map { $0[...] }
        case .stream: envelope.payload
        }
    }

    /// The packet counter of a moment ago; a challenger treats packets up to it as replays.
    mutating func replayFloor(at now: Instant) -> UInt64 { marks.floor(at: now, counter: counter) }

    private mutating func advanceCounter(at now: Instant) {
        marks.note(counter, at: now)
        counter += 1
    }
}

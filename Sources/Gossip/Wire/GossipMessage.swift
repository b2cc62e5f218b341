import Model

/// A message of the membership protocol.
enum GossipMessage: Sendable {
    /// A liveness probe, whose `ack` echoes `number`; `memberList` is `Membership.fingerprint`, and
    /// `piggyback` is a payload for another component.
    case ping(number: UInt64, memberList: UInt64, [Rumour], piggyback: [UInt8] = [])
    /// The reply to a ping.
    case ack(number: UInt64, memberList: UInt64, [Rumour], piggyback: [UInt8] = [])
    /// Asks the receiver to ping `target` on the sender's behalf.
    case pingRequest(number: UInt64, target: NodeID)
    /// A ping on behalf of `origin`, whose direct ping failed; reply through the sender.
    case indirectPing(number: UInt64, origin: NodeID, [Rumour])
    /// Answers an indirect ping with an `ack` packet that is signed and encrypted for `origin`. The
    /// member that relays the packet can neither forge nor change it.
    case indirectAck(number: UInt64, origin: NodeID, packet: [UInt8])
    /// Reports that a ping sent on the receiver's behalf got no reply (Lifeguard §IV.A).
    case nack(number: UInt64)
    /// Membership updates that spread by gossip.
    case rumours([Rumour])
    /// The sender's member list, or a page of it; `wantsReply` asks for the receiver's.
    case exchange([Rumour], wantsReply: Bool)
    /// Asks the receiver to prove that it runs under this boot ID by echoing `number`.
    case challenge(number: UInt64, boot: BootID)
    /// Answers a challenge; the sender's packets with counters up to `floor` count as replays.
    case challengeAnswer(number: UInt64, floor: UInt64)
    /// Requests a node's admission and alive message.
    case wantAdmission(NodeID)
    /// Asks whether another process instance with the sender's own key runs at the destination;
    /// includes the sender's uptime.
    case instanceQuestion(number: UInt64, ageMilliseconds: UInt64)
    /// Answers an `instanceQuestion` with its `number` and the sender's uptime.
    case instanceAnswer(number: UInt64, ageMilliseconds: UInt64)
    /// Refuses the receiver's process instance as a duplicate: the original runs at this address.
    case refusal(of: BootID, original: BootID, at: PeerAddress)
    /// A payload for another component of the node.
    case application(ArraySlice<UInt8>)
    /// Asks to join the cluster.
    case joinRequest(JoinRequest)
    /// Admits a joiner, with the cluster's genesis record and the first page of the member list.
    case joinReply(key: PublicKey, number: UInt64, Genesis, [Rumour])
    /// Refuses a joiner.
    case joinRefused(key: PublicKey, number: UInt64, JoinRefusal)
    /// A whole `joinRequest` packet, forwarded unchanged to the issuer of its token.
    case passedOn(ArraySlice<UInt8>)

    /// Credentials that prove the sender's membership or new key, or show why the receiver is
    /// rejected.
    ///
    /// They are admissions, key-ring changes and an alive message. The packet is signed with `key`.
    case introduction(key: PublicKey, [Rumour])

    /// A joiner's credentials.
    struct JoinRequest: Sendable {
        /// The joiner's key; first in the payload, since the signature is checked before parsing.
        var key: PublicKey
        var number: UInt64
        var invitation: JoinToken.Invitation
        var tokenSignature: [UInt8]
        var alive: AliveStatement
    }

    /// The message tags on the wire; a number never changes its meaning.
    enum Kind: UInt8 {
        case ping = 1
        case ack = 2
        case pingRequest = 3
        case nack = 4
        case rumours = 5
        case exchange = 6
        case challenge = 7
        case challengeAnswer = 8
        case wantAdmission = 9
        case application = 10
        case joinRequest = 11
        case joinReply = 12
        case joinRefused = 13
        case indirectPing = 14
        case indirectAck = 15
        case instanceQuestion = 16
        case instanceAnswer = 17
        case refusal = 18
        case passedOn = 19
        case introduction = 20

        /// Whether this kind of message is accepted from a sender whose key is unknown; the payload
        /// then starts with that key.
        var isUnauthenticated: Bool {
            switch self {
            case .joinRequest, .joinReply, .joinRefused, .introduction: true
            default: false
            }
        }
    }

    /// The most rumours in one message.
    static let rumoursMax = 4 * KeyRing.membersMax
    /// The most rumours in an introduction.
    static let credentialsMax = 1_024
    /// The largest piggyback payload, in bytes; it takes space from rumours.
    static let piggybackSizeBytesMax = 32
    /// The largest introduction, in bytes; the largest key-ring change fits.
    static let introductionSizeBytesMax = 80 << 10
    /// The most admissions in an introduction, about 340 bytes each: the node's own, and its
    /// nearest sponsors'.
    static let admissionsShownMax = 48
    /// The maximum size of a forwarded ack, in bytes; the `indirectAck` that wraps it must fit in a
    /// datagram.
    static let forwardedSizeBytesMax = 512
    /// The largest forwarded join request, in bytes: signatures, keys, numbers and the largest
    /// metadata.
    static let joinRequestSizeBytesMax = 1_024 + NodeMetadata.sizeBytesMax

    /// Whether the payload is an introduction, meant for a peer that may not know the sender's key.
    static func isIntroduction(_ payload: ArraySlice<UInt8>) -> Bool {
        payload.first == Kind.introduction.rawValue
    }

    /// The sender's public key as stated in a join request or introduction, not yet verified; `nil`
    /// for other messages.
    static func claimedKey(in payload: ArraySlice<UInt8>) -> PublicKey? {
        guard let first = payload.first, Kind(rawValue: first)?.isUnauthenticated == true,
            payload.count > PublicKey.sizeBytes
        else { return nil }
        return PublicKey(bytes: Array(payload.dropFirst().prefix(PublicKey.sizeBytes)))
    }
}

import Model

/// A datagram or stream frame as it arrived; nothing in it is verified.
struct Packet: Sendable {
    var bytes: [UInt8]
    var source: PeerAddress
    var channel: Channel
}

/// A packet that a member's current key has signed for this node.
///
/// It may still be a replay from an earlier process instance: `PeerSessions` decides that.
struct AuthenticPacket {
    let raw: Packet
    let sender: NodeID
    /// The sender's process instance.
    let boot: BootID
    let counter: UInt64
    let message: GossipMessage

    var source: PeerAddress { raw.source }
    var channel: Channel { raw.channel }

    /// Turns this packet into proof that the sending process is running.
    ///
    /// Earlier packets with counters up to `floor` are then rejected as replays.
    func proof(above floor: UInt64, at now: Instant) -> PeerSession.Proof {
        PeerSession.Proof(
            at: now, floor: min(floor, counter - 1), counter: counter, source: source,
            channel: channel)
    }
}

/// A message that a component wants sent, and how its receiver is found.
enum Outgoing {
    /// Send to a member's known address; by stream if the message does not fit a datagram.
    ///
    /// For a reply, `source` is the request's source address. Nothing is sent if the member is
    /// evicted, or while `Membership.isSilent`.
    case toMember(GossipMessage, NodeID, via: Channel, source: PeerAddress? = nil)
    /// Send the message to this address; only a receiver with the given member's key can accept it.
    case toAddress(GossipMessage, NodeID, at: PeerAddress, via: Channel)
    /// Send by stream without checking the peer's key; signed for this receiver and cluster.
    case toAnyKey(GossipMessage, NodeID, at: PeerAddress, cluster: ClusterID)
}

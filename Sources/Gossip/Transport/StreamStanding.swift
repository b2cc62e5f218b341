package import Model

/// The status of a stream's peer, according to the key that it authenticated with.
package enum StreamStanding: Hashable, Sendable {
    /// The stream's peer is a member and uses its newest key.
    case member(NodeID)
    /// A non-member, which may only ask to join or present a new key, briefly and in small frames.
    case unauthenticated(NodeID, frameSizeBytesMax: Int)
    /// The peer uses a retired key; it is told so, and is treated as unauthenticated.
    case retired(NodeID, frameSizeBytesMax: Int)

    /// The peer's node ID.
    package var node: NodeID {
        switch self {
        case .member(let node), .unauthenticated(let node, _), .retired(let node, _): node
        }
    }

    /// Whether the peer is a member.
    package var isMember: Bool {
        if case .member = self { true } else { false }
    }

    /// The largest frame accepted from the peer, in bytes.
    package var frameSizeBytesMax: Int {
        switch self {
        case .member: Channel.frameSizeBytesMax
        case .unauthenticated(_, let sizeBytesMax), .retired(_, let sizeBytesMax): sizeBytesMax
        }
    }

    /// Whether the peer is the node that was dialled; `.none` matches any peer.
    package func answers(for called: NodeID) -> Bool {
        if case .retired = self { return called == .none }
        return called == .none || called == node
    }

    /// Whether the peer may send this frame: the frame must name the peer as its sender, or contain
    /// the stream's key, as join requests and introductions do.
    package func maySay(_ frame: [UInt8], under key: NodeID) -> Bool {
        guard Envelope.sender(of: frame) != node else { return true }
        let shown = Envelope.payload(of: frame).flatMap(GossipMessage.claimedKey)
        return shown?.id == key
    }
}

extension Envelope {
    /// A packet's claimed sender; `nil` if the packet is too short.
    package static func sender(of bytes: [UInt8]) -> NodeID? {
        var reader = ByteReader(bytes)
        guard bytes.count > overheadSizeBytes, (try? reader.byte()) != nil,
            (try? reader.fixed64()) != nil
        else { return nil }
        return try? NodeID(from: &reader)
    }
}

package import Gossip
package import Model

/// What a transport asks and tells the node whose bytes it carries; always on its event loop.
package struct TransportHooks {
    /// Takes what arrives: bytes, source, and how they came.
    package var receive: ([UInt8], PeerAddress, Channel) -> Void
    /// Who is at the other end of a stream, by the ID that the proven key makes.
    package var standing: (NodeID) -> StreamStanding
    /// Hears what was not taken, for the counters.
    package var refused: (StreamRefusal) -> Void
    /// Hears that a stream with a member has ended, whoever has ended it.
    package var ended: (NodeID) -> Void

    /// Joins them.
    package init(
        receive: @escaping ([UInt8], PeerAddress, Channel) -> Void,
        standing: @escaping (NodeID) -> StreamStanding,
        refused: @escaping (StreamRefusal) -> Void,
        ended: @escaping (NodeID) -> Void = { _ in }
    ) {
        self.receive = receive
        self.standing = standing
        self.refused = refused
        self.ended = ended
    }

    /// Hands a frame over that came on a stream, if whoever has proven this key may say it.
    func hear(_ frame: [UInt8], under key: NodeID, from source: PeerAddress) {
        guard standing(key).maySay(frame, under: key) else { return refused(.foreignFrame) }
        receive(frame, source, .stream)
    }

    /// Tells of the end of a stream on which this key was proven, if it is a member's.
    func end(under key: NodeID) {
        if case .member(let node) = standing(key) { ended(node) }
    }
}

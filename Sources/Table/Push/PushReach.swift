package import Model

/// How far the receiver of a push (a message with task table changes) forwards it.
enum PushReach: Hashable, Sendable {
    /// The receiver does not forward the changes.
    case none
    /// The receiver forwards new changes to random peers, for at most this many hops.
    case rumour(hops: UInt8)
    /// The receiver relays the message to this ID range, and forwards new changes to random peers.
    case span(PushSpan)

    /// How many more hops new changes are forwarded to random peers; `nil` if not forwarded.
    var hopsLeft: UInt8? {
        switch self {
        case .none: nil
        case .rumour(let hops): hops > 1 ? hops - 1 : nil
        case .span: TableConfiguration.hopsMax
        }
    }
}

/// A range of the ring of node IDs, from `lower` through `upper`; it wraps around if `upper` is
/// smaller.
///
/// To broadcast a change, a node divides the ring among a few peers, and each divides its span
/// again, using its own member list. So every node receives a change once, after log(n) steps, or
/// twice at most where member lists differ.
///
/// Source: El-Ansary et al., "Efficient Broadcast in Structured P2P Networks" (IPTPS 2003). Relays
/// are random here, so that a failed node does not always cut off the same nodes.
package struct PushSpan: Hashable, Sendable {
    var lower: NodeID
    var upper: NodeID

    /// A subrange of the ring of node IDs, and the node that relays a change to it.
    package struct Part: Hashable, Sendable {
        /// The node that receives the change and forwards it to the rest of this ID range.
        package var head: NodeID
        /// The subrange's node IDs, including its relay node.
        package var span: PushSpan

        /// Whether the relay node is the only node in the subrange.
        package var isLeaf: Bool { span.lower == span.upper }
    }

    /// The ID range of all peers: from the successor of `node` round the ring to its predecessor.
    package static func all(_ peers: [NodeID], around node: NodeID) -> PushSpan? {
        guard let last = peers.last, let first = peers.first else { return nil }
        let next = peers.partitionPoint { $0 < node }
        return PushSpan(
            lower: next < peers.count ? peers[next] : first,
            upper: next > 0 ? peers[next - 1] : last)
    }

    /// Divides this range of node IDs into about `count` parts, and picks a relay node for each.
    ///
    /// `peers` must be sorted. The range is also split at `node`, which may add a part. Relays are
    /// random, except that `first` is the relay of the part that contains it.
    package func divided(
        among count: Int, of peers: [NodeID], around node: NodeID, first: NodeID? = nil,
        using random: inout SeededGenerator
    ) -> [Part] {
        let runs: [(first: Int, count: Int)]
        if contains(node), node != lower, node != upper {
            runs = [
                PushSpan(lower: lower, upper: node).run(in: peers),
                PushSpan(lower: node, upper: upper).run(in: peers),
            ]
        } else {
            runs = [run(in: peers)]
        }
        let total = runs.reduce(0) { $0 + $1.count }
        let size = max(1, (total + count - 1) / count)
        var parts: [Part] = []
        for run in runs {
            for start in stride(from: 0, to: run.count, by: size) {
                let length = min(size, run.count - start)
                func peer(_ offset: Int) -> NodeID {
                    peers[(run.first + start + offset) % peers.count]
                }
                let span = PushSpan(lower: peer(0), upper: peer(length - 1))
                let chance = peer(Int(random.next() % UInt64(length)))
                let head = first.flatMap { span.contains($0) ? $0 : nil } ?? chance
                parts.append(Part(head: head, span: span))
            }
        }
        return parts
    }

    func contains(_ node: NodeID) -> Bool {
        lower <= upper ? lower <= node && node <= upper : lower <= node || node <= upper
    }

    /// The cyclic range of indices in `peers` that this span covers.
    private func run(in peers: [NodeID]) -> (first: Int, count: Int) {
        guard !peers.isEmpty else { return (0, 0) }
        let first = peers.partitionPoint { $0 < lower }
        let end = peers.partitionPoint { $0 <= upper }
        return (first, lower <= upper ? end - first : peers.count - first + end)
    }
}

extension PushReach: WireCodable {
    func encode(into writer: inout ByteWriter) {
        switch self {
        case .none: writer.byte(0)
        case .rumour(let hops):
            writer.byte(1)
            writer.byte(hops)
        case .span(let span):
            writer.byte(2)
            span.lower.encode(into: &writer)
            span.upper.encode(into: &writer)
        }
    }

    init(from reader: inout ByteReader) throws(CodecError) {
        switch try reader.byte() {
        case 0: self = .none
        case 1: self = .rumour(hops: try reader.byte())
        case 2:
            let lower = try NodeID(from: &reader)
            self = .span(PushSpan(lower: lower, upper: try NodeID(from: &reader)))
        default: throw .malformed
        }
    }
}

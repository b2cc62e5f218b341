import Gossip
import Model

/// How nodes with `FeatureLevel.schedules` ask what each other's tasks use; any of it may be lost.
enum UseMessage: Equatable {
    /// Asks. `sent` is the sender's monotonic clock, which the answer repeats.
    case query(sent: Instant)
    /// The CPU and memory that the sender's tasks use; `nil` when it has no recent measurement.
    case answer(Resources?, sent: Instant)
}

extension UseMessage: WireCodable {
    func encode(into writer: inout ByteWriter) {
        switch self {
        case .query(let sent):
            writer.byte(1)
            writer.signed(sent.nanoseconds)
        case .answer(let use, let sent):
            writer.byte(use == nil ? 2 : 3)
            writer.signed(sent.nanoseconds)
            guard let use else { return }
            writer.varint(UInt64(use.cpuMillis))
            writer.varint(use.memoryBytes)
        }
    }

    init(from reader: inout ByteReader) throws(CodecError) {
        let (kind, sent) = (try reader.byte(), Instant(nanoseconds: try reader.signed()))
        switch kind {
        case 1: self = .query(sent: sent)
        case 2: self = .answer(nil, sent: sent)
        case 3:
            let cpu = try reader.varint32()
            self = .answer(Resources(cpuMillis: cpu, memoryBytes: try reader.varint()), sent: sent)
        default: throw .malformed
        }
    }
}

extension Action {
    /// Sends a datagram to a peer, which must have `FeatureLevel.schedules`.
    static func send(use message: UseMessage, to peer: NodeID) -> Action {
        let payload = PeerMessage.nodeUse(message.encoded[...]).encoded
        return .gossip(.send(payload: payload, to: peer, via: .datagram))
    }
}

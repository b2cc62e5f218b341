import Messaging
import Model

/// A datagram for comparing wall clocks.
enum ClockMessage: Equatable {
    /// Asks for the time. `sent` is the sender's monotonic clock, which the answer repeats.
    case query(sent: Instant)
    /// The sender's wall clock, read when the query arrived.
    case answer(WallTime, sent: Instant)
}

extension ClockMessage: WireCodable {
    func encode(into writer: inout ByteWriter) {
        switch self {
        case .query(let sent):
            writer.byte(1)
            writer.signed(sent.nanoseconds)
        case .answer(let time, let sent):
            writer.byte(2)
            writer.signed(sent.nanoseconds)
            time.encode(into: &writer)
        }
    }

    init(from reader: inout ByteReader) throws(CodecError) {
        let (kind, sent) = (try reader.byte(), Instant(nanoseconds: try reader.signed()))
        switch kind {
        case 1: self = .query(sent: sent)
        case 2: self = .answer(try WallTime(from: &reader), sent: sent)
        default: throw .malformed
        }
    }
}

extension Action {
    /// Sends a datagram to a peer.
    static func send(clock message: ClockMessage, to peer: NodeID) -> Action {
        .send(.clock(message.encoded[...]), to: peer, via: .datagram)
    }
}

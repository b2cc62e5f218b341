import Gossip
package import Messaging
package import Model

/// A message about daily totals, between nodes.
enum UsageMessage: Hashable, Sendable {
    case query(UInt64, UsagePeriod)
    case answer(UInt64, NodeUsage)
}

/// Asks the members for their daily totals, on behalf of clients.
package struct UsageSurvey: Sendable {
    private struct Round: Sendable {
        let request: RequestID
        let end: Instant
        var answers: [NodeID: [UInt8]]
        var unanswered: Set<NodeID>
    }

    /// How long peers have to answer; a silent one is left out.
    private static let answerWait: Duration = .seconds(3)
    /// The most reports that are made at once.
    private static let roundsMax = 64

    private var rounds: [UInt64: Round] = [:]

    package init() {}

    /// When `expire` is next due.
    package var nextDeadline: Instant? { rounds.isEmpty ? nil : rounds.values.map(\.end).min() }

    /// Asks `peers` about a period; the client gets a `usageTotals` reply, with `own` among them.
    package mutating func ask(
        _ peers: [NodeID], about period: UsagePeriod, own: [NodeID: NodeUsage],
        for request: RequestID, number: UInt64, at now: Instant
    ) throws(Refusal) -> [CommonAction] {
        guard rounds.count < Self.roundsMax else {
            throw Refusal(.overloaded, "too many usage reports are being made; try again later")
        }
        rounds[number] = Round(
            request: request, end: now + Self.answerWait, answers: own.mapValues(\.encoded),
            unanswered: Set(peers))
        return peers.isEmpty
            ? finish(number) : peers.map { Self.send(.query(number, period), to: $0) }
    }

    /// Answers a peer's query from this node's `ledger`, or records a peer's answer.
    package mutating func received(
        _ bytes: ArraySlice<UInt8>, from peer: NodeID, _ ledger: UsageLedger
    ) -> [CommonAction] {
        switch try? UsageMessage(decoding: bytes) {
        case .query(let number, let period):
            return [Self.send(.answer(number, ledger.usage(in: period)), to: peer)]
        case .answer(let number, let usage):
            guard rounds[number]?.unanswered.remove(peer) != nil else { return [] }
            rounds[number]?.answers[peer] = usage.encoded
            return rounds[number]?.unanswered.isEmpty == true ? finish(number) : []
        case nil: return [.drop("malformed payload")]
        }
    }

    /// Answers the clients that have waited long enough.
    package mutating func expire(at now: Instant) -> [CommonAction] {
        rounds.filter { $1.end <= now }.keys.sorted().flatMap { finish($0) }
    }

    private mutating func finish(_ number: UInt64) -> [CommonAction] {
        rounds.removeValue(forKey: number).map { [.reply($0.request, .usageTotals($0.answers))] }
            ?? []
    }

    private static func send(_ message: UsageMessage, to peer: NodeID) -> CommonAction {
        let payload = PeerMessage.usageTotals(message.encoded[...]).encoded
        return .gossip(.send(payload: payload, to: peer, via: .stream))
    }
}

extension UsageMessage: WireCodable {
    func encode(into writer: inout ByteWriter) {
        switch self {
        case .query(let number, let period):
            writer.byte(1)
            writer.varint(number)
            for time in [period.since, period.until] { writer.optional(time) }
        case .answer(let number, let usage):
            writer.byte(2)
            writer.varint(number)
            usage.encode(into: &writer)
        }
    }

    init(from reader: inout ByteReader) throws(CodecError) {
        let (kind, number) = (try reader.byte(), try reader.varint())
        switch kind {
        case 1:
            self = .query(
                number, UsagePeriod(since: try reader.optional(), until: try reader.optional()))
        case 2: self = .answer(number, try NodeUsage(from: &reader))
        default: throw .malformed
        }
    }
}

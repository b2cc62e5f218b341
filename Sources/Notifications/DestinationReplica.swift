import Messaging
import Model

/// A message that replicates destinations between nodes.
typealias DestinationMessage = RegisterMessage<DestinationTable.Row>

/// One node's replica of the destinations, which is also saved to disk.
struct DestinationReplica: Sendable {
    private var registers: RegisterReplica<DestinationTable>
    private var random: SeededGenerator

    /// Restores the destinations from disk; undecodable rows are skipped, since peers have copies.
    init(node: NodeID, restored: DurableImage, seed: UInt64) {
        let rows = restored[.destinations].compactMap {
            try? DestinationTable.Row(decoding: $0.value)
        }
        registers = RegisterReplica(node: node, DestinationTable(), restored: rows)
        random = SeededGenerator(seed: seed ^ 0x6E6F_7469_6679_2121)
    }

    var table: DestinationTable { registers.map }
    /// The reachable peers that can send messages.
    var peers: [NodeID] { registers.peers }
    /// When `offer` must next be called.
    var nextDeadline: Instant? { registers.nextOffer }

    /// Replaces a recipient's registers; `request` is answered once this node's disk holds them.
    mutating func write(
        _ contents: [DestinationTable.Content], of recipient: Recipient,
        for request: RequestID? = nil,
        _ context: NotifyContext
    ) -> [Action] {
        let rows = contents.map { table.row($0, of: recipient, at: context.wall) }
        return actions(for: registers.write(rows, for: request, using: &random), at: context.now)
    }

    /// Handles a peer's `DestinationMessage`.
    mutating func received(_ bytes: ArraySlice<UInt8>, from peer: NodeID, at now: Instant)
        -> [Action]
    {
        switch try? DestinationMessage(decoding: bytes) {
        case .offer(let fingerprint):
            guard fingerprint != table.fingerprint else { return [] }
            return actions(for: registers.tellAll(to: peer, wantsYours: true, at: now), at: now)
        case .rows(let rows, let wantsYours):
            let news = registers.learn(rows, from: peer, using: &random)
            let answer = wantsYours ? registers.tellAll(to: peer, wantsYours: false, at: now) : []
            return actions(for: news + answer, at: now)
        case nil: return [.drop("malformed payload")]
        }
    }

    mutating func peersChanged(_ peers: [NodeID], at now: Instant) -> [Action] {
        actions(for: registers.peersChanged(peers), at: now)
    }

    /// Sends the table's fingerprint to a peer for comparison, if that is due.
    mutating func offer(at now: Instant) -> [Action] {
        actions(for: registers.offerIfDue(at: now, using: &random), at: now)
    }

    mutating func retryWrites(at now: Instant) -> [Action] {
        actions(for: registers.retryWrites(), at: now)
    }

    /// Replies to the waiting client when a disk write has succeeded or failed.
    mutating func persisted(_ ticket: RegisterTicket, failure: String?) -> [Action] {
        guard let request = registers.persisted(ticket, isDone: failure == nil) else { return [] }
        guard let failure else { return [.reply(request, .accepted)] }
        let refusal = Refusal(
            .storage,
            "could not write the destination to disk (\(failure)); it is in effect, but may be lost "
                + "if this daemon stops before the disk has space")
        return [.refuse(request, refusal)]
    }

    private mutating func actions(
        for outputs: [RegisterReplica<DestinationTable>.Output], at now: Instant
    ) -> [Action] {
        registers.planOffer(at: now, using: &random)
        func send(_ message: DestinationMessage, to peer: NodeID) -> Action {
            .send(.destinations(message.encoded[...]), to: peer)
        }
        let fingerprint = table.fingerprint
        return outputs.map { output in
            switch output {
            case .offer(let peer): send(.offer(fingerprint: fingerprint), to: peer)
            case .rows(let rows, let wantsYours, let peer):
                send(.rows(rows, wantsYours: wantsYours), to: peer)
            case .persist(let writes, let ticket): .persist(writes, ticket)
            }
        }
    }
}

package import Messaging
package import Model

/// A message that replicates limits between nodes.
typealias LimitMessage = RegisterMessage<LimitTable.Row>

/// One node's replica of the submitters' limits, a map of registers that is also saved to disk.
package struct LimitReplica: Sendable {
    private var registers: RegisterReplica<LimitTable>
    private var random: SeededGenerator

    /// Restores the limits from disk; undecodable rows are skipped, since peers have copies.
    init(node: NodeID, restored: DurableImage, seed: UInt64) {
        let rows = restored[.limits].compactMap { try? LimitTable.Row(decoding: $0.value) }
        registers = RegisterReplica(node: node, LimitTable(), restored: rows)
        random = SeededGenerator(seed: seed ^ 0x6C69_6D69_7473_2121)
    }

    var table: LimitTable { registers.map }

    /// When `offer` must next be called to synchronize the limits with peers.
    package var nextDeadline: Instant? { registers.nextOffer }

    /// Makes an admin's change; the client is answered once this node's disk holds it.
    mutating func change(
        _ change: LimitChange, for request: RequestID, wall: WallTime, at now: Instant
    ) throws(Refusal) -> [Action] {
        let rows = try table.rows(for: change, at: wall)
        let outputs = registers.write(rows, for: request, using: &random)
        return [.limitsChanged] + actions(for: outputs, at: now)
    }

    /// Handles a peer's `LimitMessage`.
    package mutating func received(_ bytes: ArraySlice<UInt8>, from peer: NodeID, at now: Instant)
        -> [Action]
    {
        switch try? LimitMessage(decoding: bytes) {
        case .offer(let fingerprint):
            guard fingerprint != table.fingerprint else { return [] }
            return actions(for: registers.tellAll(to: peer, wantsYours: true, at: now), at: now)
        case .rows(let rows, let wantsYours):
            let news = registers.learn(rows, from: peer, using: &random)
            let answer = wantsYours ? registers.tellAll(to: peer, wantsYours: false, at: now) : []
            return (news.isEmpty ? [] : [.limitsChanged]) + actions(for: news + answer, at: now)
        case nil: return [.drop("malformed payload")]
        }
    }

    /// Sets the reachable peers that support limits.
    package mutating func peersChanged(_ peers: [NodeID], at now: Instant) -> [Action] {
        actions(for: registers.peersChanged(peers), at: now)
    }

    /// Sends the limit table's fingerprint to a peer for comparison, if that is due.
    package mutating func offer(at now: Instant) -> [Action] {
        actions(for: registers.offerIfDue(at: now, using: &random), at: now)
    }

    /// Retries failed disk writes.
    package mutating func retryWrites(at now: Instant) -> [Action] {
        actions(for: registers.retryWrites(), at: now)
    }

    /// Replies to the waiting client when a disk write has succeeded or failed.
    package mutating func persisted(_ ticket: RegisterTicket, failure: String?) -> [Action] {
        guard let request = registers.persisted(ticket, isDone: failure == nil) else { return [] }
        guard let failure else { return [.reply(request, .accepted)] }
        let refusal = Refusal(
            .storage,
            "could not write the limits to disk (\(failure)); the change is in effect, but may be "
                + "lost if this daemon stops before the disk has space")
        return [.refuse(request, refusal)]
    }

    private mutating func actions(
        for outputs: [RegisterReplica<LimitTable>.Output], at now: Instant
    ) -> [Action] {
        registers.planOffer(at: now, using: &random)
        func send(_ message: LimitMessage, to peer: NodeID) -> Action {
            .send(.limits(message.encoded[...]), to: peer)
        }
        let fingerprint = table.fingerprint
        return outputs.map { output in
            switch output {
            case .offer(let peer): send(.offer(fingerprint: fingerprint), to: peer)
            case .rows(let rows, let wantsYours, let peer):
                send(.rows(rows, wantsYours: wantsYours), to: peer)
            case .persist(let writes, let ticket): .persistLimits(writes, ticket)
            }
        }
    }
}

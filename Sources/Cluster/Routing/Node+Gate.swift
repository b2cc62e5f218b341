import Gossip
import Model

/// Routes bulk cancels.
extension Node {
    mutating func cancelAll(
        _ filter: TaskFilter, of submitter: String?, for request: RequestID, at now: Instant
    ) throws(Refusal) -> [Action] {
        if lifecycle.hasHandedOver { throw .leavingNode }
        let peers = features.peers(with: submitter == nil ? .arrays : .schedules)
        return try writes.bulk.start(
            filter, of: submitter, for: request, number: queryCounter.next(), peers: peers,
            hasOlderPeers: peers.count < feed.peers?.count ?? 0, gate.holds, table, at: now)
    }

    mutating func received(cancel bytes: [UInt8], from peer: NodeID, at now: Instant) -> [Action] {
        switch configuration.features >= .arrays ? try? CancelMessage(decoding: bytes) : nil {
        case .hold(let selection): gate.hold(selection, for: peer, table, at: now)
        case .held(let number): writes.bulk.held(number, by: peer, table, at: now)
        case nil: [.drop("malformed payload")]
        }
    }
}

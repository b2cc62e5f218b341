import CRDT
package import Model

@testable package import Table

extension TableReplica {
    /// Whether a message of a table pushes changes; for those who count messages.
    package static func isPush(_ message: [UInt8]) -> Bool {
        message.first == TableMessage.pushTag
    }

    /// Joins what a message carries: nothing is told or written until they `settle`.
    ///
    /// - Returns: How many deltas were news.
    package mutating func merge(
        _ deltas: consuming DecodedDeltas, from sender: NodeID, at now: Instant
    ) -> Int {
        io.now = now
        return table.take(deltas.deltas, from: sender, hops: nil, &io).newsCount
    }

    /// Takes all that was merged for written and told.
    package mutating func settle() {
        table.settle()
        io.effects = []
    }
}

/// The deltas of a message, read and not yet joined, for benchmarks.
package struct DecodedDeltas: Sendable {
    let deltas: TableDeltas
    /// How many there are.
    package var count: Int { deltas.readable.count }

    /// Reads a push or a message of records; empty for others.
    package init(table bytes: [UInt8]) {
        switch try? TableMessage(decoding: bytes) {
        case .push(_, _, let deltas), .records(let deltas, _, _): self.deltas = deltas
        default: deltas = TableDeltas([])
        }
    }
}

extension TaskTable {
    /// Equal on replicas that know the same, and hardly ever on others; cheap.
    package var contentFingerprint: UInt64 {
        Fingerprint.mix(tasks.fingerprint) ^ collected.fingerprint
    }
}

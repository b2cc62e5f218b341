package import Messaging
package import Model

/// A message that replicates the data sets between nodes.
typealias DataMessage = RegisterMessage<DataVersion>

/// One node's replica of the catalog of data sets, which is gossiped and stored on disk.
package struct DataReplica: Sendable {
    private let node: NodeID
    private var registers: RegisterReplica<DataCatalog>
    private var random: SeededGenerator
    /// When a replaced version will next expire, and when one last expired.
    ///
    /// `lastExpiry` serves to detect a clock that was set back.
    private var nextExpiry, lastExpiry: WallTime?
    /// Whether rows have arrived since the last check for data sets with two current versions.
    private var hasNews = true

    /// The end time of a superseded data set version is rounded up to a multiple of this, so that
    /// all nodes write the same row.
    private static let endStepMilliseconds: Int64 = 3_600_000

    /// Restores the catalog from disk, skipping undecodable rows, which other nodes have.
    package init(node: NodeID, restored: DurableImage, seed: UInt64) {
        let rows = restored[.data].flatMap { stored -> [DataVersion] in
            guard case .rows(let rows, _)? = try? DataMessage(decoding: stored.value) else {
                return []
            }
            return rows
        }
        self.node = node
        registers = RegisterReplica(node: node, DataCatalog(), restored: rows)
        random = SeededGenerator(seed: seed ^ 0x6461_7461_7365_7473)
    }

    /// The data sets that this node knows.
    package var catalog: DataCatalog { registers.map }

    /// When `offer` must next be called, to compare catalogs with a peer.
    package var nextDeadline: Instant? { registers.nextOffer }

    /// The versions to retain at this time; `keepHouse` reports when one of them expires.
    mutating func kept(at wall: WallTime) -> [DataVersion] {
        let kept = catalog.kept(at: wall)
        nextExpiry = kept.compactMap(\.keptUntil).min()
        lastExpiry = catalog.rows.compactMap(\.keptUntil).filter { $0 <= wall }.max()
        return kept
    }

    /// Changes a data set; the client is answered once the change is on this node's disk.
    mutating func change(
        _ change: DataChange, for request: RequestID, wall: WallTime, at now: Instant
    ) throws(Refusal) -> [Action] {
        let rows = try catalog.rows(for: change, on: node, at: wall)
        let outputs = registers.write(rows, for: request, using: &random)
        return [.dataChanged] + actions(for: outputs, at: now)
    }

    /// Handles a peer's `DataMessage`.
    package mutating func received(_ bytes: ArraySlice<UInt8>, from peer: NodeID, at now: Instant)
        -> [Action]
    {
        switch try? DataMessage(decoding: bytes) {
        case .offer(let fingerprint):
            guard fingerprint != catalog.fingerprint else { return [] }
            return actions(for: registers.tellAll(to: peer, wantsYours: true, at: now), at: now)
        case .rows(let rows, let wantsYours):
            let news = learn(rows, from: peer, at: now)
            let answer = wantsYours ? registers.tellAll(to: peer, wantsYours: false, at: now) : []
            return news + actions(for: answer, at: now)
        case nil: return [.drop("malformed payload")]
        }
    }

    /// Sets the reachable peers that support data sets.
    mutating func peersChanged(_ peers: [NodeID], at now: Instant) -> [Action] {
        actions(for: registers.peersChanged(peers), at: now)
    }

    /// Sends the catalog's fingerprint to a peer for comparison, if that is due.
    package mutating func offer(at now: Instant) -> [Action] {
        actions(for: registers.offerIfDue(at: now, using: &random), at: now)
    }

    /// Retries failed writes, marks versions that lost to a concurrent upload as no longer current,
    /// and reports when versions expire.
    mutating func keepHouse(wall: WallTime, at now: Instant) -> [Action] {
        var result = actions(for: registers.retryWrites(), at: now)
        if hasNews {
            // If a version lost to a concurrent upload, record the current time as its end, so that
            // its 7-day retention starts only after the partition has healed.
            let step = Self.endStepMilliseconds
            let end = WallTime(
                milliseconds: (DataVersion.bounded(wall).milliseconds / step + 1) * step)
            let rows = catalog.displaced.prefix(RegisterGossip.rowsMax)
            hasNews = false
            result += learn(rows.map { $0.ending(as: .displaced, at: end) }, from: node, at: now)
        }
        let isOutdated =
            nextExpiry.map { $0 <= wall } == true || lastExpiry.map { wall < $0 } == true
        return result + (isOutdated ? [.dataChanged] : [])
    }

    /// Replies to the waiting client when a disk write has succeeded or failed.
    package mutating func persisted(_ ticket: RegisterTicket, failure: String?) -> [Action] {
        guard let request = registers.persisted(ticket, isDone: failure == nil) else { return [] }
        guard let failure else { return [.reply(request, .accepted)] }
        let refusal = Refusal(
            .storage,
            "could not write the list of data sets to disk (\(failure)); the change is in effect, "
                + "but may be lost if this daemon stops before the disk has space")
        return [.refuse(request, refusal)]
    }

    private mutating func learn(_ rows: [DataVersion], from peer: NodeID, at now: Instant)
        -> [Action]
    {
        let outputs = registers.learn(rows, from: peer, using: &random)
        guard !outputs.isEmpty else { return [] }
        hasNews = true
        return [.dataChanged] + actions(for: outputs, at: now)
    }

    private mutating func actions(
        for outputs: [RegisterReplica<DataCatalog>.Output], at now: Instant
    ) -> [Action] {
        registers.planOffer(at: now, using: &random)
        func send(_ message: DataMessage, to peer: NodeID) -> Action {
            .send(.data(message.encoded[...]), to: peer)
        }
        let fingerprint = catalog.fingerprint
        return outputs.map { output in
            switch output {
            case .offer(let peer): send(.offer(fingerprint: fingerprint), to: peer)
            case .rows(let rows, let wantsYours, let peer):
                send(.rows(rows, wantsYours: wantsYours), to: peer)
            case .persist(let writes, let ticket): .persistData(writes, ticket)
            }
        }
    }
}

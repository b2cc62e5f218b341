package import Model

/// A grow-only map of last-writer-wins registers.
///
/// Source: Shapiro et al., "A comprehensive study of CRDTs" (2011), §3.2.1.
package protocol RegisterMap: Sendable {
    /// The type that identifies a register in the map.
    associatedtype Key: Hashable, Comparable, Sendable
    /// A register's name and content.
    associatedtype Row: Sendable

    var count: Int { get }
    /// All rows, in order of their keys.
    var rows: [Row] { get }

    static func key(of row: Row) -> Key
    /// Merges a row; returns whether the map changed.
    mutating func join(_ row: Row) -> Bool
    /// The disk writes that store a register.
    func writes(of key: Key) -> [DurableWrite]
}

/// Identifies a disk write of a `RegisterReplica`.
package struct RegisterTicket: Hashable, Sendable {
    var value: UInt64
}

/// Settings for replicating registers.
package enum RegisterGossip {
    /// How often a map's fingerprint is sent to a random peer.
    static let offerInterval: Duration = .seconds(10)
    /// How many peers the writer pushes a change to.
    static let pushMax = 32
    /// How many peers each receiver forwards a change to.
    static let rumourFanout = 3
    /// The least time between sends of the whole map to one peer.
    static let wholeInterval: Duration = .seconds(5)
    /// How many rows travel in one message.
    package static let rowsMax = 256

    /// Hashes a row's canonical bytes with FNV-1a, then SplitMix64's finaliser.
    ///
    /// A map's fingerprint is the XOR of its rows' hashes.
    package static func hash(_ bytes: [UInt8]) -> UInt64 {
        var generator = SeededGenerator(seed: bytes.fnv1a())
        return generator.next()
    }
}

/// Stores a map of registers on disk and replicates it to all nodes.
///
/// Changes spread by gossip. Peers whose fingerprints differ exchange the whole map. An empty map
/// sends nothing. The caller encodes the messages.
package struct RegisterReplica<Map: RegisterMap>: Sendable {
    /// An action for the replica's owner to perform.
    package enum Output {
        /// Tell a peer the map's fingerprint.
        case offer(to: NodeID)
        /// Send rows; with `wantsYours`, the peer replies with its whole map.
        case rows([Map.Row], wantsYours: Bool, to: NodeID)
        case persist([DurableWrite], RegisterTicket)
    }

    private let node: NodeID
    /// The registers that this node knows.
    package private(set) var map: Map
    /// The reachable members that also keep the map.
    package private(set) var peers: [NodeID] = []
    /// When the map's fingerprint is next sent to a peer.
    package private(set) var nextOffer: Instant?
    private var lastSent: [NodeID: Instant] = [:]
    private var lastTicket: UInt64 = 0
    /// The disk writes in flight.
    private var unsaved: [RegisterTicket: (keys: Set<Map.Key>, request: RequestID?)] = [:]
    /// The registers whose write failed.
    private var dirty: Set<Map.Key> = []

    /// Starts from the rows on disk.
    package init(node: NodeID, _ empty: Map, restored: [Map.Row]) {
        self.node = node
        map = empty
        for row in restored { _ = map.join(row) }
    }

    // MARK: Changes

    /// Applies a client's change and saves it.
    ///
    /// Once the write is durable, `persisted` returns `request`, so that the client can be
    /// answered.
    package mutating func write(
        _ rows: [Map.Row], for request: RequestID?, using random: inout SeededGenerator
    ) -> [Output] {
        for row in rows { _ = map.join(row) }
        return save(rows.map(Map.key), for: request)
            + peers.shuffled(using: &random).prefix(RegisterGossip.pushMax).map {
                .rows(rows, wantsYours: false, to: $0)
            }
    }

    /// Merges a peer's rows; returns no actions unless the map has changed.
    package mutating func learn(
        _ rows: [Map.Row], from peer: NodeID, using random: inout SeededGenerator
    )
        -> [Output]
    {
        let news = rows.filter { map.join($0) }
        guard !news.isEmpty else { return [] }
        let next = peers.shuffled(using: &random).prefix(RegisterGossip.rumourFanout)
        return save(news.map(Map.key), for: nil)
            + next.filter { $0 != peer }.map { .rows(news, wantsYours: false, to: $0) }
    }

    // MARK: Repair

    /// Sends the map to newly reachable nodes, without waiting for the next fingerprint exchange.
    ///
    /// Only the few nodes with the lowest IDs send it.
    package mutating func peersChanged(_ peers: [NodeID]) -> [Output] {
        guard peers != self.peers else { return [] }
        let (former, present) = (Set(self.peers), Set(peers))
        self.peers = peers
        lastSent = lastSent.filter { present.contains($0.key) }
        guard map.count > 0, former.count(where: { $0 < node }) < RegisterGossip.rumourFanout
        else { return [] }
        return peers.filter { !former.contains($0) }.prefix(RegisterGossip.rumourFanout)
            .flatMap { pages(to: $0, wantsYours: false) }
    }

    /// Schedules the next sending of the map's fingerprint to a peer, if there is anything to
    /// compare; call after every event.
    package mutating func planOffer(at now: Instant, using random: inout SeededGenerator) {
        guard nextOffer == nil, map.count > 0, !peers.isEmpty else { return }
        nextOffer = now + random.duration(upTo: RegisterGossip.offerInterval)
    }

    /// Sends the map's fingerprint to a random peer, if that is due.
    package mutating func offerIfDue(at now: Instant, using random: inout SeededGenerator)
        -> [Output]
    {
        guard let due = nextOffer, due <= now else { return [] }
        nextOffer = nil
        return peers.randomElement(using: &random).map { [.offer(to: $0)] } ?? []
    }

    /// Sends the whole map, unless the peer got it a moment ago.
    package mutating func tellAll(to peer: NodeID, wantsYours: Bool, at now: Instant) -> [Output] {
        if let last = lastSent[peer], now < last + RegisterGossip.wholeInterval { return [] }
        guard peers.contains(peer) else { return [] }
        lastSent[peer] = now
        return pages(to: peer, wantsYours: wantsYours)
    }

    /// Splits the whole map into messages for a peer; `wantsYours`, which requests the peer's map,
    /// is set only on the last message.
    private func pages(to peer: NodeID, wantsYours: Bool) -> [Output] {
        var (rows, pages) = (map.rows[...], [Output]())
        repeat {
            let page = Array(rows.prefix(RegisterGossip.rowsMax))
            rows = rows.dropFirst(RegisterGossip.rowsMax)
            pages.append(.rows(page, wantsYours: wantsYours && rows.isEmpty, to: peer))
        } while !rows.isEmpty
        return pages
    }

    // MARK: Disk

    /// Records a write's result; returns the request that waits for it.
    package mutating func persisted(_ ticket: RegisterTicket, isDone: Bool) -> RequestID? {
        guard let write = unsaved.removeValue(forKey: ticket) else { return nil }
        if !isDone { dirty.formUnion(write.keys) }
        return write.request
    }

    /// Retries the failed writes.
    package mutating func retryWrites() -> [Output] { save([], for: nil) }

    /// Whether the disk has every change of a register.
    package func isSaved(_ key: Map.Key) -> Bool {
        !dirty.contains(key) && !unsaved.values.contains { $0.keys.contains(key) }
    }

    private mutating func save(_ keys: [Map.Key], for request: RequestID?) -> [Output] {
        let all = keys + dirty.sorted()
        guard !all.isEmpty else { return [] }
        dirty = []
        lastTicket += 1
        let ticket = RegisterTicket(value: lastTicket)
        unsaved[ticket] = (Set(all), request)
        return [.persist(all.flatMap(map.writes), ticket)]
    }
}

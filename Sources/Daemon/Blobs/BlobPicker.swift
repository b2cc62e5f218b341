import FileTrees
import Model

/// Decides which blobs to request from a tree's holder, and which from peers also fetching it.
///
/// The holder supplies blobs that none of these neighbours has or is receiving. It supplies the
/// others too if the neighbours are much slower, so that they cannot stall a fetch.
struct BlobPicker {
    private struct Neighbour {
        var isWhole = false
        var keys: Set<UInt64> = []
        /// Blobs requested from this neighbour but not yet received.
        var owed: [BlobDigest] = []
        var since: Instant
    }

    /// Blobs that have not arrived; `unasked` lists those not yet requested from any peer.
    private var missing: Set<BlobDigest> = []
    private var unasked: [BlobDigest] = []
    private var neighbours: [NodeID: Neighbour] = [:]
    /// The keys of the blobs that the holder recently sent to any node.
    private var handedOut: Set<UInt64> = []
    /// How long the holder takes for one blob.
    private var holderPace: Duration = .milliseconds(100)
    /// When a neighbour last sent a blob; initially, when the first neighbour was added.
    private var lastShared: Instant?

    /// How many neighbours send at a time; more would delay each blob's arrival and forwarding.
    private static let sendersMax = 3
    /// The minimum timeout for a neighbour's blob, after which the holder is asked too.
    private static let patienceMin: Duration = .seconds(3)

    var isDone: Bool { missing.isEmpty }
    var hasNeighbours: Bool { !neighbours.isEmpty }

    /// Adds blobs to fetch in the given order, which should differ between nodes.
    mutating func want(_ blobs: [BlobDigest]) {
        unasked += blobs.filter { missing.insert($0).inserted }
    }

    mutating func arrived(_ blob: BlobDigest, from neighbour: NodeID?, at now: Instant) {
        missing.remove(blob)
        guard let neighbour else { return }
        neighbours[neighbour]?.owed.removeAll { $0 == blob }
        neighbours[neighbour]?.since = now
        lastShared = now
    }

    // MARK: The holder

    mutating func holderSent(_ keys: [UInt64]) { handedOut.formUnion(keys) }

    mutating func holderTook(_ time: Duration, for count: Int) { holderPace = time / count }

    /// The next blobs to ask the holder for; none while it is better to wait.
    mutating func pickForHolder(atMost count: Int, at now: Instant) -> [BlobDigest] {
        guard hasNeighbours else { return pick(count) { _ in true } }
        let fresh = pick(count) { [handedOut, neighbours] key in
            !handedOut.contains(key)
                && !neighbours.values.contains { $0.isWhole || $0.keys.contains(key) }
        }
        guard fresh.isEmpty else { return fresh }
        for (node, neighbour) in neighbours
        where now - neighbour.since > max(Self.patienceMin, holderPace * 4) {
            release(node)
        }
        return now - (lastShared ?? now) > holderPace * 2 ? pick(count) { _ in true } : []
    }

    // MARK: Neighbours

    mutating func meet(_ node: NodeID, at now: Instant) {
        neighbours[node] = Neighbour(since: now)
        lastShared = lastShared ?? now
    }

    /// The next blobs to request from a neighbour, given which blobs it reports having.
    mutating func pick(for node: NodeID, _ news: TreeNews, atMost count: Int, at now: Instant)
        -> [BlobDigest]
    {
        guard var neighbour = neighbours.removeValue(forKey: node) else { return [] }
        defer { neighbours[node] = neighbour }
        neighbour.isWhole = news.isWhole
        if news.isWhole { neighbour.keys = [] } else { neighbour.keys.formUnion(news.keys) }
        guard neighbours.values.count(where: { !$0.owed.isEmpty }) < Self.sendersMax else {
            return []
        }
        (neighbour.owed, neighbour.since) = (
            pick(count) { news.isWhole || neighbour.keys.contains($0) }, now
        )
        return neighbour.owed
    }

    /// Removes a failed neighbour and requeues the blobs requested from it.
    mutating func drop(_ node: NodeID) {
        release(node)
        neighbours[node] = nil
    }

    private mutating func release(_ node: NodeID) {
        unasked += neighbours[node]?.owed ?? []
        neighbours[node]?.owed = []
    }

    private mutating func pick(_ count: Int, where isOffered: (UInt64) -> Bool) -> [BlobDigest] {
        var picked: [BlobDigest] = []
        unasked.removeAll { [missing] blob in
            guard picked.count < count, isOffered(blob.key) else { return false }
            if missing.contains(blob) { picked.append(blob) }
            return true
        }
        return picked
    }
}

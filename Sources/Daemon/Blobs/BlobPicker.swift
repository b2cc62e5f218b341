import FileTrees
import Model

/// Decides which blobs of a tree to request from which peer.
///
/// The *holder* has the whole tree, and *neighbours* are peers that also fetch it. The holder
/// supplies the blobs that no neighbour has or is receiving. If the neighbours are much slower, it
/// supplies all blobs, so that they cannot stall a fetch.
struct BlobPicker {
    private struct Neighbour {
        var isWhole = false
        var keys: Set<UInt64> = []
        /// Blobs requested from this peer but not yet received.
        var owed: [BlobDigest] = []
        var since: Instant
    }

    /// Blobs that have not arrived; `unasked` lists those not yet requested from any peer.
    private var missing: Set<BlobDigest> = []
    private var unasked: [BlobDigest] = []
    private var neighbours: [NodeID: Neighbour] = [:]
    /// The digest prefixes of the blobs that the tree's source node recently sent to any node.
    private var handedOut: Set<UInt64> = []
    /// How long the tree's source node takes to send one blob.
    private var holderPace: Duration = .milliseconds(100)
    /// When another node that fetches the tree last sent a blob here; until then, when the first
    /// fetching peer was discovered.
    private var lastShared: Instant?

    /// The most peers, among those also fetching the tree, that may send to this node at once; more
    /// would delay each blob.
    private static let sendersMax = 3
    /// The minimum wait for a blob from another fetching peer before the source node is also asked.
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

    /// The next blobs to request from the tree's source node; empty while other fetching peers are
    /// expected to supply the rest.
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

    /// The next blobs to request from a peer that also fetches the tree, given the blobs it has.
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

    /// Removes a peer whose transfer failed, and requeues the blobs requested from it.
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

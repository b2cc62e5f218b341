import FileTrees
import Model
import Synchronization

/// Tracks the nodes and blobs of each large tree's recent transfers, for `TreeNews`.
///
/// These are only hints: lost or stale entries just slow a fetch down.
final class SwarmTracker: Sendable {
    private struct Swarm {
        /// The nodes that fetch the tree, in the order of their first requests.
        var fetchers: [NodeID] = []
        var keys: ArraySlice<UInt64> = []
        /// The cursor just past the last blob in `keys`.
        var end: UInt32 = 1
        var lastUse = ContinuousClock.now
    }

    private let swarms = Mutex<[BlobDigest: Swarm]>([:])

    private static let treesMax = 64
    private static let fetchersMax = 1_024
    /// A node exchanges blobs with the nodes at these offsets from it in a tree's list of fetchers.
    ///
    /// The large offsets spread blobs faster.
    private static let distances = [1, 2, 3, 8, 32, 128]

    func knows(_ tree: BlobDigest) -> Bool { swarms.withLock { $0[tree] != nil } }

    /// Starts tracking a tree that this node begins to fetch.
    func join(_ tree: BlobDigest) { use(tree) { _ in } }

    /// Records a blob of `tree` to announce to other nodes that fetch the tree.
    ///
    /// A fetching node records the blobs that it receives, and the source node those that it sends.
    func note(_ blob: BlobDigest, of tree: BlobDigest) {
        swarms.withLock { swarms in
            guard var swarm = swarms.removeValue(forKey: tree) else { return }
            swarm.keys.append(blob.key)
            if swarm.keys.count > TreeNews.keysMax { swarm.keys.removeFirst() }
            swarm.end &+= 1
            swarms[tree] = swarm
        }
    }

    /// Returns the updates since `cursor` for a peer, and registers the peer as a fetcher.
    func news(of tree: BlobDigest, isWhole: Bool, for peer: NodeID, since cursor: UInt32)
        -> TreeNews
    {
        use(tree) { swarm in
            if !swarm.fetchers.contains(peer) {
                swarm.fetchers = swarm.fetchers.suffix(Self.fetchersMax - 1) + [peer]
            }
            let fetchers = swarm.fetchers
            let own = fetchers.firstIndex(of: peer) ?? 0
            let places = Self.distances.flatMap { [own - $0, own + $0] }.filter(
                fetchers.indices.contains)
            // Tell a new fetcher only of the last blobs sent, which may still be in transit.
            let count = isWhole && cursor == 0 ? fetchers.count - 1 : Int(swarm.end &- cursor)
            return TreeNews(
                isWhole: isWhole, neighbours: places.map { fetchers[$0] },
                keys: Array(swarm.keys.suffix(count)), cursor: swarm.end)
        }
    }

    private func use<Value: Sendable>(_ tree: BlobDigest, _ body: (inout Swarm) -> Value) -> Value {
        swarms.withLock { swarms in
            var swarm = swarms.removeValue(forKey: tree) ?? Swarm()
            if swarms.count >= Self.treesMax,
                let oldest = swarms.min(by: { $0.value.lastUse < $1.value.lastUse })
            {
                swarms[oldest.key] = nil
            }
            swarm.lastUse = .now
            defer { swarms[tree] = swarm }
            return body(&swarm)
        }
    }
}

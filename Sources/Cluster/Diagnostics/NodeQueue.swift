/// Something that waits in a node, and how much of it may.
package struct NodeQueue: Hashable, Sendable {
    /// What waits.
    package var name: String
    /// How many there are.
    package var count: Int
    /// How many there may be.
    package var countMax: Int

    init(_ name: String, _ count: Int, max countMax: Int) {
        (self.name, self.count, self.countMax) = (name, count, countMax)
    }
}

extension TreeService {
    /// What waits for file trees, beside its bound.
    var queues: [NodeQueue] {
        [
            NodeQueue("fetches of trees", fetches.count, max: FetchQueue.countMax),
            NodeQueue("sketches of trees", stored.samples.count, max: stored.count),
            NodeQueue("waits for copies of trees", copies.count, max: TreeCopies.countMax),
            NodeQueue(
                "searches for trees", searches.count,
                max: TreeSearches.countMax + 2 * FetchQueue.countMax),
        ]
    }
}

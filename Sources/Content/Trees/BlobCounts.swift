/// Figures about a node's file trees, for metrics.
package struct BlobCounts: Hashable, Sendable {
    /// How many trees are on this node's disk.
    package var storedTrees: Int
    /// How many trees the task table references.
    var namedTrees: Int
    /// How many trees are being fetched, or are queued for fetching.
    package var fetches: Int
    /// How many waits for copies on other nodes are pending.
    var copyWaits: Int
    /// How many trees wait for repair to check or copy them.
    package var uncheckedTrees: Int
    /// The space that the stored trees take.
    package var usedBytes: UInt64
    /// The space that stored trees may take; 0 until the store has reported it.
    package var budgetBytes: UInt64
    /// The space that unfetched results take.
    package var unfetchedBytes: UInt64
}

extension TreeService {
    /// Counts and sizes of this node's file trees, for metrics.
    package var counts: BlobCounts {
        BlobCounts(
            storedTrees: stored.count, namedTrees: index.uses.count,
            fetches: fetches.count, copyWaits: copies.count,
            uncheckedTrees: repair.backlogCount, usedBytes: stored.room.usedBytes,
            budgetBytes: stored.room.budgetBytes ?? 0, unfetchedBytes: stored.room.unfetchedBytes)
    }
}

/// Something that waits in a node, and how much of it may.
package struct NodeQueue: Hashable, Sendable {
    /// What waits.
    package var name: String
    /// How many there are.
    package var count: Int
    /// How many there may be.
    package var countMax: Int
}

extension TableReplica {
    /// What waits in the table, beside its bound.
    var queues: [NodeQueue] {
        [
            NodeQueue(
                name: "writes of the table under way", count: writes.outstanding.count,
                countMax: TableWrites.underWayMax),
            NodeQueue(
                name: "records that wait for a write", count: writes.next.changed.count,
                countMax: 2 * heldMax),
            NodeQueue(
                name: "acknowledgements that wait for the disk", count: writes.next.acks.count,
                countMax: TableWrites.acksMax),
            NodeQueue(
                name: "acknowledgements that wait for others", count: acks.count,
                countMax: TableConfiguration.acksMax),
            NodeQueue(
                name: "changes that wait to be pushed", count: outbox.count,
                countMax: TableOutbox.countMax + TableMessage.deltasMax),
            NodeQueue(
                name: "submissions that lack copies", count: submissions.count, countMax: heldMax),
            NodeQueue(
                name: "tasks that others lack when the node leaves", count: unsharedCount,
                countMax: heldMax),
            NodeQueue(
                name: "closed tasks in their retention", count: closed.count,
                countMax: 2 * heldMax + TableReplica.closedSlack),
        ]
    }
}

extension TreeService {
    /// What waits for file trees, beside its bound.
    var queues: [NodeQueue] {
        [
            NodeQueue(
                name: "fetches of trees", count: fetches.count, countMax: FetchQueue.countMax),
            NodeQueue(
                name: "waits for copies of trees", count: copies.count,
                countMax: TreeCopies.countMax),
            NodeQueue(
                name: "searches for trees", count: searches.count,
                countMax: TreeSearches.countMax + 2 * FetchQueue.countMax),
        ]
    }
}

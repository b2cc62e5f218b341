import Gossip
import Lock

/// Something that waits in a node, and how much of it may.
package struct NodeQueue: Hashable, Sendable {
    /// What waits.
    package var name: String
    /// How many there are.
    package var count: Int
    /// How many there may be.
    package var countMax: Int

    /// The queues of a node that grow with the load.
    static func all(of node: Node) -> [NodeQueue] {
        [
            NodeQueue(
                name: "requests that wait for disks", count: node.writes.count,
                countMax: PendingWrites.countMax),
            NodeQueue(
                name: "readings of logs", count: node.logs.readCount, countMax: LogService.readsMax),
            NodeQueue(
                name: "effects that nobody has performed", count: node.pending.effects.count,
                countMax: 0
            ),
            NodeQueue(
                name: "candidates to steal", count: node.scheduler.stealer.candidateCount,
                countMax: node.table.heldMax + node.arrays.offeredCount),
            NodeQueue(
                name: "rumours", count: node.membership.rumourCount,
                countMax: GossipConfiguration.rumoursMax),
            NodeQueue(
                name: "writes of the lock that the disk has not taken",
                count: node.lock.unwrittenCount, countMax: LockNode.unwrittenCountMax),
            NodeQueue(
                name: "bulk cancels", count: node.writes.bulk.count, countMax: BulkCancels.countMax),
            NodeQueue(
                name: "cancel holds", count: node.gate.holds.count, countMax: CancelHolds.countMax),
            NodeQueue(
                name: "start times", count: node.gate.delays.count, countMax: 2 * node.table.heldMax
            ),
            NodeQueue(
                name: "snapshots", count: node.trees.snapshots.count, countMax: Snapshots.countMax),
        ] + node.table.queues + node.trees.queues
    }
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

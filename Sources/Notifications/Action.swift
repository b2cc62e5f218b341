package import Messaging
package import Model
package import Table

/// What the notification components ask `Node` to do.
package enum Action: TargetAction {
    case common(CommonAction)
    case table(TableEvent)
    /// Write destinations to disk.
    case persist([DurableWrite], RegisterTicket)
    /// Post a message; see `NodeEffect.post`.
    case post(PostID, Destination, String)
}

/// What the notifier reads about the rest of the node at one instant.
package struct NotifyContext {
    let table: TaskTable
    let ring: CandidateRing
    let nodeName: String
    /// Whether the node has a lease, and so is in touch with a quorum.
    let hasLease: Bool
    let wall: WallTime
    let now: Instant

    /// Describes the node at one instant.
    package init(
        _ table: TaskTable, _ ring: CandidateRing,
        nodeName: String, hasLease: Bool, wall: WallTime, at now: Instant
    ) {
        (self.table, self.ring) = (table, ring)
        (self.nodeName, self.hasLease, self.wall, self.now) = (nodeName, hasLease, wall, now)
    }
}

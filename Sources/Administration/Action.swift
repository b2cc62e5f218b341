package import Content
package import Gossip
package import Lock
package import Messaging
package import Model
package import Table

/// What this target reads of `NodeConfiguration`.
package protocol AdminSettings {
    var name: String { get }
    var profile: TimingProfile { get }
    var lock: LockConfiguration { get }
    var metadata: NodeMetadata { get }
    var mutation: NodeMutation? { get }
}

/// What operators' requests, and the node's own course, ask `Node` to do.
package enum Action: TargetAction {
    case common(CommonAction)
    /// Write rows to disk, and tell their owner, if any, the result.
    case persist([DurableWrite], for: AdminWrite?)
    case timer(AdminTimer, due: Instant)
    case table(TableEvent)
    case lock(LockEvent)
    indirect case trees(TreeService.Command)
    /// End a container, if this node runs it.
    case end(ContainerID, because: EndCause)
    /// End every container of this node.
    case endAllContainers(because: EndCause)
    /// Take a periodic checkpoint now, unless one is being taken.
    case takeCheckpoint(ContainerID)
    /// Have the scheduler look at its candidates again.
    case wakeScheduler
    /// Carry out a command about this node's drain.
    indirect case drain(DrainCommand, for: DrainStore.Asker)
    /// Stop handing over file trees and tasks.
    case cancelHandover
    /// The node stays in the cluster after all, and takes work again unless it is being drained.
    case abortLeave
    /// Tell people that this node was evicted.
    case evicted
    /// End the process with this error.
    case stop(reason: String)
}

/// Who is told the result of a write.
package enum AdminWrite: Sendable {
    /// The rows of a rotated key; the driver then stores the key itself.
    case key(PublicKey)
    /// The row of this node's drain.
    case drain
    /// A client, which then gets this reply.
    case client(RequestID, NodeReply)
    /// The rows that make the node a member, and the client that asked it to join, if any.
    case membership(RequestID?)
}

/// The deadlines of this target.
package enum AdminTimer: Sendable {
    case lifecycle(Lifecycle.Timer)
    case admin(ClusterAdmin.Timer)
}

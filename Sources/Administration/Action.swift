package import Content
package import Gossip
package import Lock
package import Messaging
package import Model
package import Table

/// The parts of `NodeConfiguration` that the `Administration` module reads.
package protocol AdminSettings {
    var name: String { get }
    var profile: TimingProfile { get }
    var lock: LockConfiguration { get }
    var metadata: NodeMetadata { get }
    var mutation: NodeMutation? { get }
}

/// The actions that `Node` performs for operators' requests and lifecycle changes.
package enum Action: TargetAction {
    case common(CommonAction)
    /// Write rows to disk, and report the result to the component that `AdminWrite` names, if any.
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
    /// Make the scheduler recheck its candidates.
    case wakeScheduler
    /// Carry out a command about this node's drain.
    indirect case drain(DrainCommand, for: DrainStore.Asker)
    /// Cancel the handover, in which a draining or leaving node copies its file trees and tasks to
    /// peers.
    case cancelHandover
    /// The node stays in the cluster after all, and takes work again unless it is being drained.
    case abortLeave
    /// Report this node's eviction to the user.
    case evicted
    /// End the process with this error.
    case stop(reason: String)
}

/// Identifies who requested a disk write, and so who is notified of its result.
package enum AdminWrite: Sendable {
    /// The database write for a key rotation; once it is durable, the driver saves the new key.
    case key(PublicKey)
    /// The write of this node's drain state.
    case drain
    /// A write requested by a client, with the reply to send once it is durable.
    case client(RequestID, NodeReply)
    /// The write of this node's membership rows, with the client's join request, if any.
    case membership(RequestID?)
}

/// The timers of the `Administration` module.
package enum AdminTimer: Sendable {
    case lifecycle(Lifecycle.Timer)
    case admin(ClusterAdmin.Timer)
}

import Gossip
import Lock
import Model

/// What a component asks `Node` to do.
///
/// A component changes its own state, and returns a list of actions. `Node` performs them in order,
/// and each may call into any component, the same one included. So a step that depends on the
/// result of an earlier action must be an action itself, such as `removeOnceStored`.
enum Action {
    // MARK: For the outside world

    /// Hand an effect to the driver.
    case emit(NodeEffect)
    /// Write rows to disk, and tell their owner, if any, the result.
    case persist([DurableWrite], for: DiskTickets.Owner?)
    /// Call a component back at this time.
    case timer(NodeTimer, due: Instant)
    /// Call a component back once most clocks show this time; replaces its alarm, and `nil` removes it.
    case alarm(ClockUser, WallTime?)

    // MARK: For the replicated protocols

    case gossip(GossipEvent)
    case table(TableEvent)
    case lock(LockEvent)
    case images(ImageEvent)

    // MARK: About file trees

    indirect case trees(TreeService.Command)
    /// Have the driver read blobs from a peer.
    case fetch(BlobRoot, from: NodeID)
    /// A tree that this node needed is on its disk.
    case treeArrived(BlobDigest)
    /// A tree that this node needed can't be fetched at the moment.
    case treeUnavailable(BlobDigest, cause: String)
    /// This many disks are known to hold one of the trees of a client's submission.
    case inputsCopied(RequestID, copies: Int)
    /// Tell a client which members store a tree.
    case replyHolders(RequestID, [NodeID])

    // MARK: For other components

    case scheduler(Scheduler.Event)
    /// Put off an array's new candidates if its data is elsewhere, less the time that it has waited.
    indirect case yieldToData(of: TaskID, [TaskID], waited: Duration)
    /// Have the scheduler look at its candidates again.
    case wakeScheduler
    /// Enforce the limits that the replica has now.
    case limitsChanged
    case gate(StartGate.Command)
    case supervisor(ContainerSupervisor.Command)
    indirect case checkpoints(CheckpointCommand)
    /// Have this node's ranks take their next step.
    case wakeRanks
    /// Close a rank whose task has ended.
    case closeRank(TaskID, isFirst: Bool)
    /// Report the end of rank 0's container, which has waited for the other ranks.
    indirect case containerEnded(ContainerID, ContainerEvent)
    /// Serve a request again that has waited for the clock.
    indirect case serve(RequestID, ScheduleRequest)
    /// Look at a task again, after anything about it has changed.
    case reconsider(TaskID)
    /// Keep the tail of this container's log on other nodes.
    case replicateLog(ContainerID)
    /// End every container of this node.
    case endAllContainers(because: EndCause)
    /// End this node's containers that run chunks of a canceled array.
    case endChunks(of: TaskID)
    /// A container that no session kept has ended; guard and session may have waited for that.
    case unleasedContainerEnded
    /// Carry out a command about this node's drain.
    indirect case drain(DrainCommand, for: DrainStore.Asker)
    /// Stop handing over file trees and tasks.
    case cancelHandover
    /// The node stays in the cluster after all, and takes work again unless it is being drained.
    case abortLeave
}

/// Shorthands for frequent actions.
extension Action {
    static func reply(_ request: RequestID, _ reply: NodeReply) -> Action {
        .emit(.reply(request, reply))
    }

    static func refuse(_ request: RequestID, _ refusal: Refusal) -> Action {
        .emit(.reply(request, .refused(refusal)))
    }

    static func container(_ id: ContainerID, _ command: ContainerCommand) -> Action {
        .emit(.container(id, command))
    }

    /// Sends a message over the stream to a member; it may be lost.
    static func send(_ message: PeerMessage, to peer: NodeID) -> Action {
        .gossip(.send(payload: message.encoded, to: peer, via: .stream))
    }

    static func observe(_ observation: Observation) -> Action { .emit(.observe(observation)) }

    static func notice(_ severity: Observation.Severity, _ text: String) -> Action {
        .observe(.notice(severity, text))
    }

    /// Counts a peer's message as dropped; the reason is the label of a metric.
    static func drop(_ reason: String) -> Action { .observe(.dropped(reason: reason)) }
}

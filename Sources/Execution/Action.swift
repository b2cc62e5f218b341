package import Content
package import Lock
package import Messaging
package import Model
package import Table

/// An input to the components that run containers.
package enum Event {
    case supervisor(ContainerSupervisor.Command)
    /// The runner reports a container event.
    case container(ContainerID, ContainerEvent)
    indirect case checkpoints(CheckpointCommand)
    case expired(ExecutionTimer)
    /// An image or a tree that this node needed is on its disk.
    case arrived(BlobRoot)
    /// An image or a tree can't be fetched at the moment.
    case unavailable(BlobRoot, cause: String)
}

/// A request from the execution components to `Node`.
package enum Action: TargetAction {
    case common(CommonAction)
    case timer(ExecutionTimer, due: Instant)
    case table(TableEvent)
    case lock(LockEvent)
    case images(ImageEvent)
    indirect case trees(TreeService.Command)

    // Actions for the driver; see `NodeEffect` and `Observation`.
    indirect case container(ContainerID, ContainerCommand)
    indirect case store(BlobCommand)
    case armGuard(until: Instant)
    indirect case confirmGuard(LeaseLimit)
    case readLog(LogReadID, ContainerID, LogStart, waitAtMost: Duration)
    case logCopy(ContainerID, LogCopyCommand)
    case measure(MeasureID, ContainerID)
    case execSession(ExecQueryID, ContainerID, ExecSessionKey, ExecSessionCommand)
    indirect case preempted(Preemption)
    case stageEnded(AttemptStage, ContainerID, Duration)

    // Actions that are routed back to components of the `Execution` module.
    case supervisor(ContainerSupervisor.Command)
    indirect case checkpoints(CheckpointCommand)
    /// Handle a deferred or synthesized container exit.
    indirect case containerEnded(ContainerID, ContainerEvent)
    /// Keep the tail of this container's log on other nodes.
    case replicateLog(ContainerID)
    /// A container without a lease ended, so it may now be safe to open a session or extend the
    /// guard's deadline.
    case unleasedContainerEnded
    /// Resume a frozen container if the lock allows it.
    case resumeIfHeld(ContainerID)
    /// Open a new session, since the current one holds a claim that this node has given up.
    case replaceSession

    /// Count an attempt's row, which is written next, in this node's daily totals.
    indirect case countUsage(ContainerID, TaskSpec, AttemptRow)

    // Actions for scheduling.
    case capacity(CapacityEvent)
    /// Leave the task to other nodes until the given time.
    case yielded(TaskID, until: Instant)
    /// Reconsider claiming a task.
    case reconsider(TaskID)
    /// Have this node's ranks take their next step.
    case wakeRanks
}

/// An event that changes this node's free capacity.
package enum CapacityEvent {
    /// An allocation takes these resources.
    case reserved(Resources)
    /// An allocation's resources are free again.
    indirect case released(Allocation)
    /// A container was created, so the runtime works.
    case containerCreated
    /// A container could not be created, for a reason that may affect other tasks too.
    case creationFailed(TaskID, _ reason: String)
}

/// The timers of the execution components.
package enum ExecutionTimer: Sendable {
    case supervisor(ContainerSupervisor.Timer)
    case checkpoints(CheckpointService.Timer)
    case queries(TaskQueries.Timer)
    case logs(LogService.Timer)
}

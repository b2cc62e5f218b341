package import Content
package import Lock
package import Messaging
package import Model
package import Table

/// What can happen to the components that run containers.
package enum Event {
    case supervisor(ContainerSupervisor.Command)
    /// The runner tells about a container.
    case container(ContainerID, ContainerEvent)
    indirect case checkpoints(CheckpointCommand)
    case expired(ExecutionTimer)
    /// An image or a tree that this node needed is on its disk.
    case arrived(BlobRoot)
    /// One can't be fetched at the moment.
    case unavailable(BlobRoot, cause: String)
}

/// What those components ask `Node` to do.
package enum Action: TargetAction {
    case common(CommonAction)
    case timer(ExecutionTimer, due: Instant)
    case table(TableEvent)
    case lock(LockEvent)
    case images(ImageEvent)
    indirect case trees(TreeService.Command)

    // For the driver; `NodeEffect` and `Observation` explain them.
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

    // For this target.
    case supervisor(ContainerSupervisor.Command)
    indirect case checkpoints(CheckpointCommand)
    /// Report a container's end that has not come from the runner just now.
    indirect case containerEnded(ContainerID, ContainerEvent)
    /// Keep the tail of this container's log on other nodes.
    case replicateLog(ContainerID)
    /// A container that no session kept has ended; guard and session may have waited for that.
    case unleasedContainerEnded
    /// A container is frozen, and goes on if the lock allows it.
    case resumeIfHeld(ContainerID)
    /// Open a new session, since the present one holds a claim that is forfeited.
    case replaceSession

    // For scheduling.
    case capacity(CapacityEvent)
    /// Other nodes get the first chance at the task until then.
    case yielded(TaskID, until: Instant)
    /// Look at a task again.
    case reconsider(TaskID)
    /// Have this node's ranks take their next step.
    case wakeRanks
}

/// What changes this node's room for further tasks.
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

/// The deadlines of those components.
package enum ExecutionTimer: Sendable {
    case supervisor(ContainerSupervisor.Timer)
    case checkpoints(CheckpointService.Timer)
    case queries(TaskQueries.Timer)
    case logs(LogService.Timer)
}

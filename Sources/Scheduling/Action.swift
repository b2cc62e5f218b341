package import Content
package import Execution
package import Lock
package import Messaging
package import Model
package import Table

/// What the components that decide which task starts, and where, ask `Node` to do.
package enum Action: TargetAction {
    case common(CommonAction)
    case timer(SchedulingTimer, due: Instant)
    /// Call a component back once most clocks show this time; replaces its alarm, and `nil` removes it.
    case alarm(ClockUser, WallTime?)
    case table(TableEvent)
    case lock(LockEvent)
    indirect case trees(TreeService.Command)
    case supervisor(ContainerSupervisor.Command)
    /// End this node's containers that run chunks of a canceled array.
    case endChunks(of: TaskID)

    // For the driver; `NodeEffect` and `Observation` explain them.
    case persistLimits([DurableWrite], RegisterTicket)
    case loadTimeZone(String)
    case checkSystemFiles([String])
    case findPort(ContainerID)
    case taskChanged(TaskID)
    case claimsRequested(count: Int)
    case claimTook(ContainerID, Duration)

    // For this target.
    case scheduler(Scheduler.Event)
    /// Put off an array's new candidates if its data is elsewhere, less the time that it has waited.
    indirect case yieldToData(of: TaskID, [TaskID], waited: Duration)
    /// Have the scheduler look at its candidates again.
    case wakeScheduler
    /// Enforce the limits that the replica has now.
    case limitsChanged
    case gate(StartGate.Command)
    /// Close a rank whose task has ended.
    case closeRank(TaskID, isFirst: Bool)
    /// Serve a request again that has waited for the clock.
    indirect case serve(RequestID, ScheduleRequest)
    /// Look at a task again, after anything about it has changed.
    case reconsider(TaskID)
}

/// The deadlines of those components.
package enum SchedulingTimer: Sendable {
    /// The task's clients have waited long enough for other nodes' disks.
    case ackWaitEnded(TaskID)
    /// The cancel with this number takes its next step.
    case bulkCancel(UInt64)
    case gate(StartGate.Timer)
    case schedules(Schedules.Timer)
    /// A task that the table does not show as held counts against limits no longer.
    case limits(TaskID)
}

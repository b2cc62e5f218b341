package import Cron
package import Model
package import Table

/// What a client can ask about schedules.
package enum ScheduleRequest: Sendable {
    /// Add a schedule, given the rules of its time zone; answered like `NodeRequest.submit`.
    case add(TaskSpec, id: TaskID?, ack: AckLevel, zone: ZoneRules)
    /// Start no more runs for now; answered by `accepted` once that is on this node's disk.
    case pause(TaskID)
    /// Start the runs that are due from now on; answered once the change is on this node's disk.
    case resume(TaskID)
    /// End a schedule, but let runs that have started finish; answered once the change is on this
    /// node's disk.
    case remove(TaskID)
    /// Submit an extra run; answered like `NodeRequest.submit`.
    case runNow(TaskID, id: TaskID?, ack: AckLevel)
}

/// All that one node knows about a schedule.
package struct ScheduleStatus: Hashable, Sendable {
    /// The newest scheduled run that has begun, is queued or was skipped.
    package struct LastRun: Hashable, Sendable {
        /// When the run was due; `nil` when this node lacks the time zone.
        package var time: WallTime?
        /// The run's ID; `nil` once it has been collected.
        package var task: TaskID?
        /// The run's state; `nil` once it has been collected.
        var state: TaskState?
        /// Why the run was skipped, if it was.
        package var skip: RunSkip?
    }

    /// The schedule's ID.
    package var id: TaskID
    /// The schedule's spec, as submitted.
    package var spec: TaskSpec
    /// When the schedule was added.
    package var submitted: WallTime
    /// Whether the schedule is paused.
    package var isPaused: Bool
    /// Whether a user has removed the schedule.
    package var isRemoved: Bool
    /// The next due time after now; `nil` while paused, once removed, or without the zone.
    package var nextRun: WallTime?
    /// The last scheduled run; `nil` before the first.
    package var lastRun: LastRun?
    /// The runs that have not ended, manual ones too, in rising order.
    package var openRuns: [TaskID]
    /// Why this node cannot start the schedule's runs, even if the schedule is not paused; `nil` if
    /// it can.
    package var obstacle: String?
}

package import Model

/// The properties that distinguish tasks, arrays, chunks, ranks and schedules in shared code.
///
/// Each kind sets them in its own folder; the defaults describe a plain task. Other code reads a
/// kind's own fields only where features meet, as in a dependency on an array's members.
package struct TaskKind: Sendable {
    /// The task or array that the record is part of, and is listed under.
    package var owner: TaskID?
    /// Whether the record has a task state; schedules and result pages have none.
    package var hasState = true
    /// Whether a node claims the record and runs a container for it.
    package var runs = true
    /// Whether the record enters the scheduler's queues and may get kept room; if not, the rules of
    /// its owning task or array apply.
    package var isQueued = true
    /// Whether the task can start without waiting for other nodes.
    package var startsAlone = true
    /// Whether the record is dropped once it is folded into its array, instead of kept as history.
    package var isFolded = false
    /// Whether this task itself counts against limits and records checkpoints; if not, the task or
    /// array that owns it does.
    package var standsForItself = true

    /// The other task or array that handles this record's limits and checkpoints, if any.
    package var principal: TaskID? { standsForItself ? nil : owner }
}

extension TaskSpec {
    /// The properties of this spec's kind of task.
    package var kind: TaskKind {
        switch (arrayRole, scheduleRole) {
        case (let role?, _): TaskKind(role)
        case (_, .schedule?): .schedule
        default: ranks.map(TaskKind.init) ?? TaskKind()
        }
    }

    /// Whether the record counts against its submitter's limits.
    package var isLimited: Bool { !isPreemptible && kind.standsForItself }

    /// Whether the node that runs this task also records its checkpoints.
    package var takesCheckpoints: Bool { checkpoint != nil && kind.standsForItself }
}

extension TaskRecord {
    /// The properties of this record's kind of task.
    package var kind: TaskKind { spec.kind }

    /// The task or array under which the record is listed.
    package var listedID: TaskID { kind.owner ?? id }

    /// The task that counts against limits and records checkpoints for this record: the record
    /// itself, or the task that it is part of.
    package var principalID: TaskID { kind.principal ?? id }

    /// The task or array whose queue position, dependencies and start time apply to this record.
    package var queueID: TaskID { kind.isFolded ? listedID : id }

    /// Whether task lists show the record; they hide parts of tasks and arrays, schedules, and the
    /// run that closes a removed schedule.
    package var isListed: Bool {
        let kind = kind
        return kind.owner == nil && kind.hasState && skip?.cause != .removed
    }
}

package import Model

/// What shared code needs to know about a kind of record.
///
/// Each kind gives its answers in its own folder; the defaults are those of a plain task. Other code reads a
/// kind's own fields only where features meet, as in a dependency on an array's members.
package struct TaskKind: Sendable {
    /// The task or array that it is a part of, under which users see it.
    package var owner: TaskID?
    /// Whether it has a state, and so is not just a store or a template for other records.
    package var hasState = true
    /// Whether a node claims it and runs a container for it.
    package var runs = true
    /// Whether it waits its turn in the queue, and may have room kept; otherwise its owner's rules offer it.
    package var isQueued = true
    /// Whether it can start without waiting for other nodes.
    package var startsAlone = true
    /// Whether its result is folded into its owner, after which its record goes, with no place in the history.
    package var isFolded = false
    /// Whether it counts against limits and records checkpoints; otherwise its owner does so for it.
    package var standsForItself = true

    /// The owner that stands for it, if it does not stand for itself.
    package var principal: TaskID? { standsForItself ? nil : owner }
}

extension TaskSpec {
    /// The answers of this spec's kind.
    package var kind: TaskKind {
        switch (arrayRole, scheduleRole) {
        case (let role?, _): TaskKind(role)
        case (_, .schedule?): .schedule
        default: ranks.map(TaskKind.init) ?? TaskKind()
        }
    }

    /// Whether the record counts against its submitter's limits.
    package var isLimited: Bool { !isPreemptible && kind.standsForItself }

    /// Whether its node chooses and records checkpoints.
    package var takesCheckpoints: Bool { checkpoint != nil && kind.standsForItself }
}

extension TaskRecord {
    /// The answers of this record's kind.
    package var kind: TaskKind { spec.kind }

    /// The task or array under which users see it.
    package var listedID: TaskID { kind.owner ?? id }

    /// The task that stands for it.
    package var principalID: TaskID { kind.principal ?? id }

    /// The task or array that has its place in the queue, its dependencies and its start time.
    package var queueID: TaskID { kind.isFolded ? listedID : id }

    /// Whether users see this among their tasks; the run that ends a schedule was never due.
    package var isListed: Bool {
        let kind = kind
        return kind.owner == nil && kind.hasState && skip?.cause != .removed
    }
}

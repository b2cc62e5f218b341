import Model

/// What the committed outcomes of a task's parents mean for the task.
enum DependencyVerdict: Hashable, Sendable {
    /// The task may start.
    case met
    /// A parent has not ended, or this node does not know it yet.
    case waiting
    /// No node can ever start the task, which is closed with this outcome.
    case never(TaskOutcome)
    /// A parent was collected, so its outcome is unknown; the task may have started elsewhere.
    case parentCollected(TaskOutcome)

    /// The outcome with which a task that can't start is closed.
    var outcome: TaskOutcome? {
        switch self {
        case .never(let outcome), .parentCollected(let outcome): outcome
        case .met, .waiting: nil
        }
    }
}

extension TaskOutcome {
    /// Whether this is the outcome of an array that was canceled for an unmet dependency, the only
    /// kind of cancel with a reason text.
    var isOfUnrunnableArray: Bool { kind == .canceled && reason.hasText }

    /// The outcome that cancels a task because its parent's outcome does not meet the dependency.
    init(parent: TaskID, endedAs kind: Kind) {
        let end =
            switch kind {
            case .complete: "succeeded"
            case .failed: "failed"
            case .canceled: "was canceled"
            case .lost: "was lost"
            }
        self.init(kind: .canceled, reason: "dependency not met: task \(parent) \(end)")
    }

    /// The outcome of a task whose parent was collected too early.
    init(collectedParent parent: TaskID) {
        self.init(
            kind: .failed, exit: ExitStatus(code: 125),
            reason: OutcomeReason(
                "dependency not met: task \(parent) was removed from the history, so its result is "
                    + "unknown; submit both tasks again"))
    }
}

import Model
import Table

/// A stage of an attempt whose duration is measured.
package enum AttemptStage: String, Hashable, Sendable, CaseIterable {
    /// From when a task may start to its first claim.
    case queue
    /// From the request for a claim to the lock's grant.
    case claim
    /// From the claim's grant to the program's start, including the image and input fetches.
    case start
    /// From the program's start to its end.
    case run
}

/// Measures the stages of this node's own attempts only, so that the cluster counts each stage
/// once.
enum StageTimes {
    /// Reports the time spent queued, for a task's first claim only.
    ///
    /// Time before the task's `notBefore`, or before its dependencies were met, does not count.
    static func queued(_ allocation: Allocation, _ table: TaskTable) -> [Action] {
        let task = allocation.id.task
        guard table.record(task)?.latestAttempt == nil, allocation.spec.kind.isQueued,
            let record = table.record(allocation.spec.kind.owner ?? task)
        else { return [] }
        var ready = max(record.submitted, record.spec.notBefore ?? record.submitted)
        for dependency in record.spec.dependencies {
            let parent = table.record(dependency.parent)
            let started = dependency.condition == .start ? parent?.latestAttempt?.started : nil
            ready = max(ready, started ?? parent?.closed ?? ready)
        }
        return report(.queue, of: allocation.id, allocation.claimed - ready)
    }

    /// Reports the time from the grant to the program's start.
    static func started(_ allocation: Allocation, _ context: ExecutionContext) -> [Action] {
        report(.start, of: allocation.id, context.wallTime - allocation.claimed)
    }

    /// Reports an attempt's run time, unless it never started or its end was already recorded
    /// before a daemon restart.
    static func ended(
        _ allocation: Allocation, _ context: ExecutionContext, _ table: TaskTable
    ) -> [Action] {
        let row = table.attempt(allocation.id)
        guard let started = allocation.started, row?.exit == nil,
            row.map({ $0.phase <= .lost }) ?? true
        else { return [] }
        return report(.run, of: allocation.id, AttemptReport(allocation, context).endTime - started)
    }

    /// Reports a duration, clamped at zero since wall clocks differ and can be set back.
    static func report(_ stage: AttemptStage, of id: ContainerID, _ time: Duration) -> [Action] {
        [.stageEnded(stage, id, max(time, .zero))]
    }
}

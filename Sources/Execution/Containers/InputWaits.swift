import Content
import Model
import Table

/// Measures how long tasks have lacked their inputs, by this node's own clock.
///
/// Summing the attempts' backoffs would overestimate the time: a node with a stale table waits
/// less, and one that crashes does not wait.
struct InputWaits: Sendable {
    /// When this node first saw each task lack an input; at most one entry per record.
    private var since: [TaskID: Instant] = [:]

    /// Handles a change to a task's record; `record` is `nil` if it was removed.
    mutating func update(_ task: TaskID, _ record: TaskRecord?, at now: Instant) {
        guard let record, record.outcome == nil, record.latestAttempt?.started == nil else {
            return since[task] = nil
        }
        if MissingInputs.obstacle(to: record) != nil, since[task] == nil { since[task] = now }
    }

    /// A lower bound on how long earlier attempts have lacked their inputs.
    ///
    /// It is at most the sum of their backoffs, since the task may have run in between without this
    /// node's knowledge.
    func timeWaited(before id: ContainerID, _ table: TaskTable, at now: Instant) -> Duration {
        min(
            now - (since[id.task] ?? now),
            MissingInputs.backoffs(before: id.token, of: table.record(id.task)))
    }
}

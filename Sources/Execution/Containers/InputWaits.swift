import Content
import Model
import Table

/// Measures how long tasks have lacked their inputs, by this node's own clock.
///
/// The attempts' backoffs alone may say too much: a holder with a stale table chooses a shorter one,
/// and the lock never hears of that of a holder that has crashed.
struct InputWaits: Sendable {
    /// When this node first saw each task lack something; at most one entry for each record.
    private var since: [TaskID: Instant] = [:]

    /// A task's record has changed, or is gone.
    mutating func update(_ task: TaskID, _ record: TaskRecord?, at now: Instant) {
        guard let record, record.outcome == nil, record.latestAttempt?.started == nil else {
            return since[task] = nil
        }
        if MissingInputs.obstacle(to: record) != nil, since[task] == nil { since[task] = now }
    }

    /// The least time for which the attempts before this one have lacked the inputs.
    ///
    /// The backoffs bound it too, as this node may have missed a run in between.
    func timeWaited(before id: ContainerID, _ table: TaskTable, at now: Instant) -> Duration {
        min(
            now - (since[id.task] ?? now),
            MissingInputs.backoffs(before: id.token, of: table.record(id.task)))
    }
}

package import Model

/// What a list needs to select a task; far cheaper to make than its `TaskStatus`.
package struct TaskSummary: Sendable {
    /// The task.
    package var id: TaskID
    /// Its visible state.
    package var state: TaskState
    /// Its name, if it has one.
    package var name: String?
    /// Its labels, each `KEY=VALUE`.
    package var labels: [String]
    /// Who submitted it, if that was recorded.
    package var submitter: String?
    /// When it ended, as its status shows it; `nil` until its state is terminal.
    package var ended: WallTime?
    /// How far its members have come, if it is an array.
    package var array: ArrayStatus?

    /// How many tasks one page holds; the node does nothing else meanwhile.
    static let pageCountMax = 1_024

    init(_ record: TaskRecord, _ arrays: TaskArrays) {
        id = record.id
        state = arrays.state(of: record)
        array = arrays.report(record.id)?.status
        name = record.spec.name
        labels = record.spec.labels
        submitter = record.spec.submitter
        ended = state.isTerminal ? record.latestAttempt?.ended ?? record.closed : nil
    }
}

extension Node {
    /// One page of all tasks in order of submission, and where the next page begins.
    package func taskSummaries(from first: TaskID?) -> (found: [TaskSummary], next: TaskID?) {
        let (records, next) = table.records(from: first, atMost: TaskSummary.pageCountMax)
        return (records.map { TaskSummary($0, arrays) }, next)
    }
}

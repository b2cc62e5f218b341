/// The visible states of a task.
package enum TaskState: String, Hashable, Sendable, CaseIterable {
    /// The task is waiting for a node to claim it.
    case queued
    /// A node has claimed the task and is preparing its container.
    case claimed
    /// The task's program is running.
    case running
    /// The task ended with exit code zero.
    case complete
    /// The task ended with an error or a nonzero exit code.
    case failed
    /// A user canceled the task.
    case canceled
    /// The task's node was lost, and its policy forbids another attempt.
    case lost

    /// Whether the state is final.
    package var isTerminal: Bool {
        switch self {
        case .queued, .claimed, .running: false
        case .complete, .failed, .canceled, .lost: true
        }
    }
}

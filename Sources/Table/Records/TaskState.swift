/// The visible states of a task.
package enum TaskState: String, Hashable, Sendable, CaseIterable {
    /// Waits for a node.
    case queued
    /// A node has claimed it and prepares its container.
    case claimed
    /// Its program runs.
    case running
    /// It ended with exit code zero.
    case complete
    /// The task ended with an error or a nonzero exit code.
    case failed
    /// A user ended it.
    case canceled
    /// Its node was lost, and its policy forbids another attempt.
    case lost

    /// Whether the state is final.
    package var isTerminal: Bool {
        switch self {
        case .queued, .claimed, .running: false
        case .complete, .failed, .canceled, .lost: true
        }
    }
}

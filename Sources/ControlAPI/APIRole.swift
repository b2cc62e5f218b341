/// What a caller of the API may do.
///
/// The roles are not ordered: `read` sees every task's output and starts nothing, while `user`
/// starts tasks and sees only its own output.
package enum APIRole: String, Codable, CaseIterable, Sendable {
    /// See tasks with their specs and output, nodes, events and metrics.
    case read
    /// May submit tasks, see the queue, and act on the caller's own tasks and image names.
    case user
    /// May do all that `read` may, and submit tasks, act on any task, and add or replace images.
    case submit
    /// May do everything, including managing tokens, nodes and the lock, and raising priorities.
    case admin
}

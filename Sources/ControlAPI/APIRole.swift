/// What a caller of the API may do.
///
/// The roles are not ordered: `read` sees every task's output and starts nothing, while `user`
/// starts tasks and sees only its own output.
package enum APIRole: String, Codable, CaseIterable, Sendable {
    /// See tasks with their specs and output, nodes, events and metrics.
    case read
    /// Submit tasks, see the queue, and act on its own tasks and image names.
    case user
    /// All of `read`; also submit tasks, act on anybody's, and add or replace images.
    case submit
    /// Everything, including tokens, nodes, the lock, and priorities above the default.
    case admin
}

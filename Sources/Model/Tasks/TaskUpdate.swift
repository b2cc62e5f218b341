/// A request to change a task that has not ended; `nil` leaves a setting as it is.
package struct TaskUpdate: Hashable, Sendable {
    /// The new time limit of the task or of each array member; zero for none.
    package var timeLimit: Duration?
    /// The new priority.
    package var priority: Int32?
    /// Whether the task goes ahead of its submitter's other tasks.
    package var isFirst: Bool?
    /// Whether the task must not start.
    package var isHeld: Bool?
    /// How many of an array's chunks may run at once.
    package var parallelMax: Int?
    /// The name of the user or token that asks.
    package var author: String
    /// Whether more time is granted even if that delays a task for which room is kept, or exceeds
    /// the submitter's limit.
    package var takesKeptRoom = false

    /// The longest time limit.
    package static let timeLimitMax: Duration = .seconds(1_000_000_000)

    package init(by author: String) {
        self.author = author
    }
}

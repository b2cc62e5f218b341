package import Model

/// Names the line in which a task waits: there is one for each submitter and priority.
package struct QueueKey: Hashable, Comparable, Sendable {
    /// Who submitted the task; empty if that was not recorded.
    package let submitter: String
    /// The task's priority.
    package let priority: Int32

    /// The line of tasks that only need closing; no task has its priority.
    static let closing = QueueKey(priority: .max)

    /// Makes a key.
    package init(submitter: String = "", priority: Int32 = 0) {
        self.submitter = submitter
        self.priority = priority
    }

    /// The line of a task, or of an array's chunks.
    package init(_ spec: TaskSpec) {
        self.init(submitter: spec.submitter ?? "", priority: spec.priority)
    }

    /// Sorts by submitter, and then from the highest priority down.
    package static func < (left: QueueKey, right: QueueKey) -> Bool {
        left.submitter == right.submitter
            ? left.priority > right.priority : left.submitter < right.submitter
    }
}

package import Model

/// Names the line in which a task waits: there is one for each submitter and priority.
package struct QueueKey: Hashable, Comparable, Sendable {
    /// Who submitted the task; empty if that was not recorded.
    package let submitter: String
    /// The task's priority.
    package let priority: Int32
    /// Whether limits do not hold its tasks back; these have lines of their own.
    var isExempt = false

    /// The line of tasks that only need closing; no task has its priority.
    static let closing = QueueKey(priority: .max).exempt

    /// Makes a key.
    package init(submitter: String = "", priority: Int32 = 0) {
        self.submitter = submitter
        self.priority = priority
    }

    /// The line of a task, or of an array's chunks.
    package init(_ spec: TaskSpec) {
        self.init(submitter: spec.submitter ?? "", priority: spec.priority)
        isExempt = spec.isPreemptible
    }

    /// The line beside this one that limits do not hold back.
    var exempt: QueueKey {
        var key = self
        key.isExempt = true
        return key
    }

    /// Sorts by submitter, and then from the highest priority down.
    package static func < (left: QueueKey, right: QueueKey) -> Bool {
        guard left.submitter == right.submitter else { return left.submitter < right.submitter }
        return left.priority == right.priority
            ? right.isExempt && !left.isExempt : left.priority > right.priority
    }
}

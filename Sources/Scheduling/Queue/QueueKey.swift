package import Model

/// Identifies the queue ("line") in which a task waits: one per submitter and priority, and one
/// for each task with `--first`.
package struct QueueKey: Hashable, Comparable, Sendable {
    /// Who submitted the task; empty if that was not recorded.
    package let submitter: String
    /// The task's priority.
    package let priority: Int32
    /// Whether the tasks are exempt from limits; such tasks have separate queues.
    var isExempt = false
    /// When the tasks were put ahead of their submitter's others, in milliseconds; else 0.
    package private(set) var place: Int64 = 0

    /// How many of a submitter's waiting tasks may have `--first`.
    static let placesMax = 256

    /// The key of the queue for tasks that only need closing; its priority is above every real
    /// task's.
    static let closing = QueueKey(priority: .max).exempt

    package init(submitter: String = "", priority: Int32 = 0) {
        self.submitter = submitter
        self.priority = priority
    }

    /// The key of a task, or of an array's chunks.
    package init(_ spec: TaskSpec) {
        self.init(submitter: spec.submitter ?? "", priority: spec.priority)
        isExempt = spec.isPreemptible
        place = spec.firstSince.map { max($0.milliseconds, 1) } ?? 0
    }

    /// The same key, but exempt from limits.
    var exempt: QueueKey {
        var key = self
        key.isExempt = true
        return key
    }

    /// Whether `--first` puts this queue ahead of `other`, which takes the same submitter.
    package func isPut(before other: QueueKey) -> Bool {
        place > other.place && priority >= other.priority && submitter == other.submitter
    }

    /// Sorts by submitter, and then from the highest priority down.
    ///
    /// Queues with `--first` come last, so that the submitter's turn does not depend on them.
    package static func < (left: QueueKey, right: QueueKey) -> Bool {
        guard left.submitter == right.submitter else { return left.submitter < right.submitter }
        guard left.priority == right.priority else { return left.priority > right.priority }
        return left.place == right.place
            ? right.isExempt && !left.isExempt : left.place < right.place
    }
}

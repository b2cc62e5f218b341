package import Model

extension Stealer {
    /// A task whose steal delay is over, and the resources that it reserves.
    package struct Choice: Hashable, Sendable {
        /// The task.
        package let task: TaskID
        let resources: Resources
        /// When the node was offered the task.
        let since: Instant
        /// Whether the task takes room that is kept for another task.
        let isBackfill: Bool

        init(_ candidate: StealQueue.Candidate, isBackfill: Bool = false) {
            (task, resources, since) = (candidate.task, candidate.resources, candidate.since)
            self.isBackfill = isBackfill
        }
    }
}

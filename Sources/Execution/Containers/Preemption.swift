package import Model

/// One container that is stopped so that another task can start.
package struct Preemption: Hashable, Sendable {
    /// Why the waiting task comes first; the raw values are a metric's labels.
    package enum Ground: String, CaseIterable, Sendable {
        /// It has a higher priority.
        case priority
        /// It has the same priority, and its submitter has a smaller share of the cluster.
        case share
        /// The victim was started in room that was kept for it.
        case keptRoom = "kept_room"
    }

    /// The container that is stopped.
    package let victim: ContainerID
    /// Its place in an array, if it runs a chunk.
    package let chunk: ChunkSpec?
    /// The task or array that gets its room.
    package let task: TaskID
    /// Why it may.
    package let ground: Ground

    /// Describes a stop.
    package init(victim: ContainerID, chunk: ChunkSpec?, task: TaskID, ground: Ground) {
        (self.victim, self.chunk, self.task, self.ground) = (victim, chunk, task, ground)
    }
}

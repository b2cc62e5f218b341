package import Model

/// One rank in one attempt of a task that runs on several nodes.
package struct RankStatus: Hashable, Sendable {
    /// A rank's lifecycle state; the raw values are part of the API.
    package enum State: String, Hashable, Sendable, CaseIterable {
        /// No node has claimed the rank.
        case waiting
        /// The rank's node fetches inputs, waits for the other ranks, or creates the container.
        case claimed
        /// The rank's container exists, and waits for the other ranks' containers.
        case ready
        /// The rank's program runs.
        case running
        /// The rank's program exited with code zero.
        case complete
        /// The rank's program failed, or could not start.
        case failed
        /// The rank was stopped with its task, or because of another rank.
        case stopped
        /// This rank's node, or rank 0's node, was lost or drained.
        case lost
    }

    /// The rank, from 0.
    package var number: Int
    /// The ID that logs, exec, stats and snapshots use for the rank; the task's ID for rank 0.
    package var id: TaskID
    /// The rank's state.
    package var state: State
    /// The rank's claim, node, times and exit; `nil` until it is claimed.
    ///
    /// For an ended rank 0, the exit and reason are those of the whole attempt.
    package var attempt: AttemptStatus?
    /// The rank's outputs in the blob store.
    package var outputs = AttemptOutputs()
    /// The resources that the rank's processes used, once they have ended.
    package var usage: ResourceUsage?
}

package import Model

/// One rank in one attempt of a task that runs on several nodes.
package struct RankStatus: Hashable, Sendable {
    /// How far a rank has come; the raw values are part of the API.
    package enum State: String, Hashable, Sendable, CaseIterable {
        /// No node has claimed it.
        case waiting
        /// Its node fetches the inputs, waits for the other ranks, or creates the container.
        case claimed
        /// Its container waits for those of the other ranks.
        case ready
        /// Its program runs.
        case running
        /// Its program exited with code zero.
        case complete
        /// Its program failed, or could not start.
        case failed
        /// It was stopped with the task, or because of another rank.
        case stopped
        /// Its node or rank 0's was lost or drained.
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

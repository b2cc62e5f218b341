import Model

extension Stealer {
    /// One scan of the candidates that fit, in the node's order of preference.
    package struct Pass: Sendable {
        let shares: ClusterShares
        let contention: Contention
        var order: LineOrder
        /// Whether some queue has overdue tasks that are too large for this node's free room.
        ///
        /// All nodes are nearly full then, so the steal delay depends on stealing rank, not load.
        let hasLeftoverRoom: Bool
        /// The tasks that the pass has chosen.
        var named: Set<TaskID> = []
        /// The queues from which the pass has chosen a chunk.
        var chunkLines: Set<Int> = []
        /// How many more tasks this scan may claim only to close them.
        var closesLeft = Stealer.windowCount
        /// The room kept for multi-node tasks; ignored while room is kept for a single-node task.
        var withheld: Resources?

        /// The highest priority of a task that has room; `nil` if none has.
        var topPriority: Int32? { order.entries.map(\.priority).max() }
        /// How long it takes until every node with room has asked the lock for a claimable task.
        var overdueAfter: Duration { contention.overdueAfter }
    }
}

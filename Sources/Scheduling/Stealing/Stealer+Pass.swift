import Model

extension Stealer {
    /// A look at the candidates that the node has room for, in the order in which it prefers them.
    package struct Pass: Sendable {
        let shares: ClusterShares
        let contention: Contention
        var order: LineOrder
        /// Whether the node's room is too small for a line with a backlog.
        ///
        /// All nodes are nearly full then, so it waits for its rank only, and not for its load.
        let hasLeftoverRoom: Bool
        /// The tasks that the pass has named.
        var named: Set<TaskID> = []
        /// The lines from which it has named a chunk.
        var chunkLines: Set<Int> = []
        /// How many more tasks it may name that only need closing.
        var closesLeft = Stealer.windowCount
        /// What the node keeps for tasks on several nodes, unless it keeps room for another.
        var withheld: Resources?

        /// The highest priority of a task that has room; `nil` if none has.
        var topPriority: Int32? { order.entries.map(\.priority).max() }
        /// See `Contention.overdueAfter`.
        var overdueAfter: Duration { contention.overdueAfter }
    }
}

/// How much work waits and runs in the cluster; an array counts with each of its members.
package struct QueueLength: Hashable, Sendable {
    /// The tasks and members that wait.
    package var queued: Int
    /// Those that are claimed or running.
    package var running: Int

    /// Makes a length.
    package init(queued: Int, running: Int) {
        self.queued = queued
        self.running = running
    }

    /// Reads a node's counters; no task is visited.
    package init(of node: Node) {
        // The table counts each open array as one queued task.
        let (tasks, members) = (node.table.stateCounts, node.arrayMemberCounts)
        func count(_ state: TaskState) -> Int { (tasks[state] ?? 0) + (members[state] ?? 0) }
        self.init(
            queued: max(count(.queued) - node.arrays.openIDs.count, 0),
            running: count(.claimed) + count(.running))
    }
}

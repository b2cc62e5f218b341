/// How many tasks wait and run in the cluster, counting each array member.
package struct QueueLength: Hashable, Sendable {
    /// The tasks and members that wait.
    package var queued: Int
    /// The tasks and members that are claimed or running.
    package var running: Int

    /// Makes a length.
    package init(queued: Int, running: Int) {
        self.queued = queued
        self.running = running
    }
}

/// A scheduler for a `QueueingSystem`, used as a baseline for Magpie.
///
/// Only the simulator has these. The system reports events to the scheduler, which calls back to
/// start tasks and send messages.
package protocol ReferenceScheduler: Sendable {
    /// A job has arrived.
    mutating func arrived(_ job: Int, in system: QueueingSystem)
    /// A message of this scheduler has arrived.
    mutating func received(_ message: QueueingSystem.Message, in system: QueueingSystem)
    /// A task has ended, and its slot is free.
    mutating func slotFreed(at worker: Int, in system: QueueingSystem)
}

extension ReferenceScheduler {
    /// Does nothing: the default for schedulers that send no messages.
    package mutating func received(
        _ message: QueueingSystem.Message, in system: QueueingSystem
    ) {}

    /// Starts the next tasks in the worker's own queue.
    package mutating func slotFreed(at worker: Int, in system: QueueingSystem) {
        system.startNext(at: worker)
    }
}

/// Sparrow's batch sampling with late binding.
///
/// For each task, a reservation is queued on `ratio` workers. When a reservation reaches a free
/// slot, the worker asks the scheduler for a task; the slot is busy during that request.
///
/// Source: Ousterhout et al., "Sparrow" (SOSP 2013) §3.4.
package struct LateBinding: ReferenceScheduler {
    private let ratio: Int
    private var drawn: [Int] = []

    private enum Kind {
        static let place = 0
        static let refusal = 1
    }

    /// Makes the scheduler; `ratio` is the number of reservations per task, 1 or more.
    package init(ratio: Int) {
        self.ratio = ratio
    }

    /// Sends the job's reservations to distinct random workers.
    package mutating func arrived(_ job: Int, in system: QueueingSystem) {
        system.draw(ratio * system.unstarted(of: job), for: job, into: &drawn)
        for worker in drawn {
            system.send(QueueingSystem.Message(kind: Kind.place, job: job, worker: worker))
        }
    }

    /// Handles a message at a worker: queues a job's reservation, or frees the slot held for a job
    /// that has no more tasks.
    package mutating func received(
        _ message: QueueingSystem.Message, in system: QueueingSystem
    ) {
        if message.kind == Kind.place {
            system.retain(message.job)
            system.enqueue(message.job, at: message.worker)
        } else {
            system.unhold(message.worker, for: message.job)
        }
        ask(message.worker, in: system)
    }

    /// Gives the slot to the next reservation in the queue.
    package mutating func slotFreed(at worker: Int, in system: QueueingSystem) {
        ask(worker, in: system)
    }

    private func ask(_ worker: Int, in system: QueueingSystem) {
        while let job = system.first(at: worker), system.hasRoom(for: job, at: worker) {
            _ = system.dequeue(at: worker)
            if system.unstarted(of: job) > 0 {
                system.start(job, on: worker, lead: 2 * system.delay)
            } else {
                system.hold(worker, for: job)
                system.send(
                    QueueingSystem.Message(kind: Kind.refusal, job: job, worker: worker),
                    delays: 2)
            }
            system.forget(job)
        }
    }
}

/// Tasks arrive at random workers; a worker that becomes idle tries once to steal the last task
/// from one other worker's queue.
///
/// Source: Mitzenmacher, "Analyses of Load Stealing Models Based on Differential Equations" (SPAA
/// 1998) §2.2.
package struct WorkStealing: ReferenceScheduler {
    private let threshold: Int

    /// Makes the scheduler.
    ///
    /// - Parameter threshold: How many tasks, the running one included, a victim must have; 2 or
    ///   more.
    package init(threshold: Int = 2) {
        self.threshold = threshold
    }

    /// Queues each task at a random worker.
    package mutating func arrived(_ job: Int, in system: QueueingSystem) {
        for _ in 0..<system.unstarted(of: job) {
            let worker = system.random.index(below: system.setting.workerCount)
            system.enqueue(job, at: worker)
            system.startNext(at: worker)
        }
    }

    /// Starts the next task, or tries to steal if the worker's queue is empty.
    package mutating func slotFreed(at worker: Int, in system: QueueingSystem) {
        guard system.waiting(at: worker) == 0 else { return system.startNext(at: worker) }
        let victim = system.random.index(below: system.setting.workerCount)
        guard victim != worker, system.taskCount(of: victim) >= threshold,
            let job = system.stealLast(from: victim)
        else { return }
        system.start(job, on: worker)
    }
}

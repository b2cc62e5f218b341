import Lock
package import Model
package import Table

extension Scheduler {
    /// Changes to the set of claimable tasks, reported to the scheduler by other components.
    package enum Event {
        /// Leave the task to other nodes for a while: it failed here, or its data is elsewhere.
        case yielded(TaskID, until: Instant)
        /// The task needs no claim, or is about to be offered afresh.
        case withdrawn(TaskID)
        /// A chunk that is not yet in the task table has been claimable for `waited`.
        indirect case chunkOffered(TaskID, Resources, QueueKey, waited: Duration)
    }

    /// One pass over the candidates, and the claims that it has gathered.
    package struct Round {
        var pass: Stealer.Pass
        let mayClaim: Bool
        var batch: [AcquireRequest] = []
        /// Whether the batch takes no more claims, because its last task preempts others.
        var isComplete = false
        /// How many tasks the round has left to other nodes, since their kind keeps failing here.
        private var passedCount = 0

        /// The most such tasks in one round; the node does nothing else meanwhile.
        private static let passedMax = 64

        init(pass: Stealer.Pass, mayClaim: Bool) { (self.pass, self.mayClaim) = (pass, mayClaim) }

        /// Postpones a task whose kind keeps failing here; returns whether the round may go on.
        ///
        /// Single tasks wait longer the longer the queue is, so that a round reaches those behind.
        mutating func pass(over record: TaskRecord, _ stealer: inout Stealer, at now: Instant)
            -> Bool
        {
            let look = QuickFailures.lookInterval
            let rounds = record.spec.chunk == nil ? 2 * stealer.candidateCount / Self.passedMax : 0
            stealer.denied(record.id, retryAfter: look * (1 + rounds), at: now)
            stealer.wake(at: now + look)
            passedCount += 1
            return passedCount < Self.passedMax
        }

        /// Makes the lock enforce `--overlap forbid` for the gathered claims.
        ///
        /// The table alone cannot: two nodes that accepted the same schedule may disagree on its
        /// first run. A run has a record only once the runs that its number counts are closed.
        package mutating func forbidOverlaps(_ table: TaskTable) {
            for index in batch.indices {
                guard let run = table.record(batch[index].task), table.forbidsOverlap(of: run),
                    case .run(_, let number, _)? = run.spec.scheduleRole
                else { continue }
                batch[index].closedRunCount = max(number, 1) - 1
            }
        }

        /// Asks the lock for the gathered claims.
        package var request: [Action] {
            guard !batch.isEmpty else { return [] }
            return [.claimsRequested(count: batch.count), .lock(.acquire(batch))]
        }
    }
}

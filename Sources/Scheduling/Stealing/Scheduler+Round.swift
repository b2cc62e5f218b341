import Lock
package import Model

extension Scheduler {
    /// What other components tell it about candidates.
    package enum Event {
        /// Other nodes get the first chance at the task until then: it failed here, or its data is elsewhere.
        case yielded(TaskID, until: Instant)
        /// The task needs no claim, or is about to be offered afresh.
        case withdrawn(TaskID)
        /// A chunk without a row may be claimed, and could have been for some time.
        indirect case chunkOffered(TaskID, Resources, QueueKey, waited: Duration)
    }

    /// One pass over the candidates, and the claims that it has gathered.
    package struct Round {
        var pass: Stealer.Pass
        let mayClaim: Bool
        var batch: [AcquireRequest] = []
        /// Whether it asks for nothing more: its last task preempts others.
        var isComplete = false

        /// Asks the lock for the gathered claims.
        package var request: [Action] {
            guard !batch.isEmpty else { return [] }
            return [.claimsRequested(count: batch.count), .lock(.acquire(batch))]
        }
    }
}

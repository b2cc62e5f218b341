package import Model
import Table

/// What each submitter has in the queue and holds of the cluster, at one moment.
package struct SubmitterShares: Sendable {
    /// One submitter's unfinished work.
    package struct Share: Sendable {
        /// Its tasks and array members that wait, and that are claimed or running.
        package var length = QueueLength(queued: 0, running: 0)
        /// What the latter reserve.
        package var reserved = Resources.zero
    }

    /// What all nodes together give to tasks, as the scheduler counts it.
    package let capacity: Resources
    let table: TableSnapshot
    /// How many members of each open array wait.
    let queuedMembers: [TaskID: Int]

    /// Takes what the shares are counted from.
    package init(capacity: Resources, table: TableSnapshot, queuedMembers: [TaskID: Int]) {
        (self.capacity, self.table, self.queuedMembers) = (capacity, table, queuedMembers)
    }

    /// Scans the table; the key `nil` has the tasks that an older version took in.
    package func bySubmitter() -> [String?: Share] {
        var shares: [String?: Share] = [:]
        table.forEach { record in
            let state = record.state
            guard !state.isTerminal, record.kind.hasState else { return }
            let submitter = record.spec.submitter
            if state != .queued {
                var share = shares[submitter] ?? Share()
                if record.kind.standsForItself { share.length.running += 1 }
                share.reserved = share.reserved + record.spec.resources
                shares[submitter] = share
            } else if record.isListed {
                shares[submitter, default: Share()].length.queued += queuedMembers[record.id] ?? 1
            }
        }
        return shares
    }
}

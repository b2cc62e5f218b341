package import Model
import Table

/// A snapshot of each submitter's queued work and reserved resources.
package struct SubmitterShares: Sendable {
    /// One submitter's unfinished work.
    package struct Share: Sendable {
        /// The submitter's queued and running tasks and array members.
        package var length = QueueLength(queued: 0, running: 0)
        /// The resources that the submitter's claimed and running tasks reserve.
        package var reserved = Resources.zero
    }

    /// The total capacity of all nodes, as the scheduler counts it.
    package let capacity: Resources
    let table: TableSnapshot
    /// The number of queued array members in each unfinished array.
    let queuedMembers: [TaskID: Int]

    /// Captures the inputs for computing the shares.
    package init(capacity: Resources, table: TableSnapshot, queuedMembers: [TaskID: Int]) {
        (self.capacity, self.table, self.queuedMembers) = (capacity, table, queuedMembers)
    }

    /// Computes each submitter's share; the key `nil` covers tasks accepted by an older release.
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

import Execution
package import Gossip
package import Lock
import Messaging
import Model
package import Table

/// Marks an attempt as lost once the lock has released its claim and its node can't report that.
///
/// Usually another node claims the task at once, and its row replaces the old one. If no node can or
/// has room, the task would be shown as running on a dead node. The lock's leader writes the row,
/// and only from committed state, so a task that its node may still run is never shown as queued. A
/// later report of the holder that the program ended outranks the row.
package enum ReleasedClaims {
    /// How many rows one call writes; the next call continues.
    static let rowsMax = 1_024

    /// The rows that put released tasks of unreachable nodes back into the queue.
    package static func markLost(
        _ holders: HolderIndex, _ table: TaskTable, _ membership: Membership, _ lock: LockNode
    ) -> [Action] {
        guard lock.isLeader else { return [] }
        let absent = holders.nodes.filter { $0 != membership.id && !membership.isReachable($0) }
        var actions: [Action] = []
        for task in absent.flatMap(holders.tasks) where actions.count < rowsMax {
            // A task that does not run again is closed through the lock instead.
            guard let record = table.record(task), !record.isCancelRequested,
                var row = record.latestAttempt, record.spec.runsAgain(after: .loss, row.count),
                lock.hasReleased(ContainerID(task: task, token: row.token))
            else { continue }
            (row.phase, row.exit) = (.lost, nil)
            row.reason = row.reason.lost(AttemptReason.nodeLost)
            actions.append(.table(.writeAttempt(task, row)))
        }
        return actions
    }
}

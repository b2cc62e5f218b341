import CRDT
package import Lock
package import Model
package import Table

/// Decides when the lock's leader scans for leftover lock entries of collected chunks.
///
/// Normally the leader frees an entry when its own task table drops the chunk's record. But a chunk
/// is collected within seconds of ending, so its record may never reach a lagging leader.
package struct CollectionSweep: Sendable {
    /// The minimum time between scans for collected tasks; each reads the lock's whole table.
    private static let interval: Duration = .seconds(10)

    private var last: (collected: UInt64, appliedIndex: UInt64, time: Instant)?

    /// Whether to scan now: this node leads, and the table or lock changed since the last scan.
    package mutating func isDue(_ table: TaskTable, _ lock: LockNode, at now: Instant) -> Bool {
        guard lock.isLeader, !table.collected.isEmpty else { return false }
        let (collected, appliedIndex) = (table.collected.fingerprint, lock.appliedIndex)
        if let last {
            let isSame = (last.collected, last.appliedIndex) == (collected, appliedIndex)
            if isSame || now - last.time < Self.interval { return false }
        }
        last = (collected, appliedIndex, now)
        return true
    }
}

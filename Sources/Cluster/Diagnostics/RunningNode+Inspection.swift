import CRDT
package import Lock
package import Model

/// What the simulator reads from a node's components, past the views that the node builds on them.
extension RunningNode {
    /// The node's replica of the lock.
    package var lockReplica: LockAudit { ask { LockAudit($0.lock) } }

    /// The births of one origin that the task table has collected.
    package func collectedBirths(of origin: BootID) -> [ClosedRange<UInt64>] {
        ask { $0.table.collected.intervals(of: origin.value) }
    }
}

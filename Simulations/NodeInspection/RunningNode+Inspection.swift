package import Model
package import ProtocolInspection

@testable import Administration
@testable import CRDT
@testable package import Cluster
@testable import Gossip
@testable import Lock
@testable import Messaging
@testable import Scheduling
@testable import Table

/// What the simulator reads directly from a node's components.
extension RunningNode {
    /// The node's replica of the lock.
    package var lockReplica: LockAudit { ask { LockAudit($0.lock) } }

    /// What each submitter's tasks reserve: the scheduler's running totals, and a recount from the
    /// table.
    package var reservationsBySubmitter: (kept: [String: Resources], recounted: [String: Resources])
    {
        ask { node in
            // A node loads its table only once it has started.
            guard node.lifecycle.phase != .starting else { return ([:], [:]) }
            let held = node.table.records.filter { $0.state == .claimed || $0.state == .running }
            let recounted = held.map { (QueueKey($0.spec).submitter, $0.charge) }
            return (
                node.dispatcher.scheduler.holders.shares.reserved,
                Dictionary(recounted, uniquingKeysWith: +)
            )
        }
    }

    /// Whether the node advertises a failing disk; `nil` while it advertises nothing.
    package var advertisesFailingDisk: Bool? {
        ask { node in
            guard node.lifecycle.phase == .active, !node.membership.isProving,
                let own = node.membership.member(node.id), own.state == .alive
            else { return nil }
            return NodeTrouble.advertised(by: own.metadata)?.contains(.diskFailing)
        }
    }

    /// How many IDs of collected tasks the task table remembers; the lock keeps the same number.
    package var recentlyCollectedCount: Int { ask { $0.table.collectedTasks.count } }

    /// The sequence numbers of the collected tasks that were submitted through the daemon with boot
    /// ID `origin`.
    package func collectedBirths(of origin: BootID) -> [ClosedRange<UInt64>] {
        ask { $0.table.collected.intervals(of: origin.value) }
    }
}

package import Gossip
import Messaging
package import Model
package import Table

/// A snapshot of the node's state for the code that coordinates ranks, with helper queries.
package struct RankContext {
    /// The task table.
    package let table: TaskTable
    /// This node's view of the cluster's members.
    package let membership: Membership
    let voids: VoidClaims

    /// Describes the cluster at one instant.
    package init(table: TaskTable, membership: Membership, voids: VoidClaims) {
        (self.table, self.membership, self.voids) = (table, membership, voids)
    }

    /// Whether a claim is known to have ended or to be void; `false` if unknown.
    package func isOver(_ token: FencingToken, of record: TaskRecord) -> Bool {
        if record.outcome != nil { return true }
        guard let row = record.latestAttempt, row.token >= token else { return false }
        if row.token > token || row.phase.isTerminal { return true }
        // The rank is not over yet: its node will report the exit, even without a lease.
        if row.isStoringOutputs, membership.isReachable(row.node) { return false }
        // With `--on-partition pause`, a rank outlives its session until it is marked as lost.
        return record.spec.onPartition != .pause && voids.isExpired(token, of: row.node)
    }

    /// Keeps local ranks' exec sessions alive while an outage cuts off their callers.
    package func holdSessions(_ supervisor: ContainerSupervisor) -> [Action] {
        supervisor.liveRanks.filter { rank in
            guard rank.pauses, rank.phase == .running else { return false }
            let entries = table.record(rank.spec.owningTask ?? rank.id.task)?.roster?.entries ?? []
            return rank.pause.since != nil
                || entries.contains { membership.member($0.node)?.state != .alive }
        }.map { .container($0.id, .holdSessions) }
    }

    /// Each rank's attempt row for `attempt`, in rank order; `nil` where no reachable node holds
    /// the rank's claim.
    package func claims(for attempt: FencingToken, of task: TaskRecord) -> [AttemptRow?] {
        var nodes: Set<NodeID> = []
        return (0..<task.spec.rankCount).map { number in
            guard let record = number == 0 ? task : table.rank(number, of: task.id),
                let row = record.latestAttempt,
                (number == 0 ? row.token : row.reason.rankZero) == attempt,
                !isOver(row.token, of: record), membership.isReachable(row.node),
                // Count each node once: after losing its disk, it may have claimed a second rank.
                nodes.insert(row.node).inserted
            else { return nil }
            return row
        }
    }
}

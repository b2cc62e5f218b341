import Execution
package import Gossip
package import Lock
import Messaging
package import Model
package import Table

/// Computes how long the cluster waits for a paused attempt before the lock's leader drops its
/// claim.
///
/// The wait equals the time needed to redo the work. However long the outage, this loses at most
/// twice as much time as the best choice in hindsight (the ski rental problem).
package struct Patience {
    /// The most claims that the leader drops at a time; the next call continues.
    static let dropsMax = 1_024

    private let table: TaskTable
    private let membership: Membership
    private let leaseLength: Duration
    private let clock: WallClock

    /// Describes the cluster at one instant.
    package init(_ table: TaskTable, _ membership: Membership, _ lock: LockNode, _ clock: WallClock)
    {
        (self.table, self.membership) = (table, membership)
        (self.leaseLength, self.clock) = (lock.leaseLength, clock)
    }

    /// How long to wait for a paused attempt; `work` is the run time that dropping its claim would
    /// lose.
    package static func length(atStake work: Duration, isLastAttempt: Bool, limit: Duration)
        -> Duration
    {
        isLastAttempt ? limit : min(max(work, .zero), limit)
    }

    /// On the lock's leader, drops claims whose patience is over, if another node has room.
    package func drops(
        _ lock: LockNode, _ arrays: TaskArrays, _ holders: HolderIndex, mutation: NodeMutation?,
        at now: Instant
    ) -> [Action] {
        let due = lock.absentClaims.lazy.filter { claim, birth, node, since in
            // Ask `arrays`: the table lacks a chunk's record until its holder's attempt arrives.
            guard let record = table.record(claim.task) ?? arrays.chunk(born: birth, table),
                isDroppable(record.spec)
            else { return false }
            if arrays.isCanceled(record) || mutation.isOn(.hasNoPatience) { return true }
            let length = length(of: record, claim.token, on: node, absentSince: since)
            guard let length, since + length <= now else { return false }
            return mutation.isOn(.dropsInVain) || !needsRoom(record, claim.token, on: node)
                || mayStart(record.spec, awayFrom: node, since: since + length, holders)
        }
        let claims = Array(due.prefix(Self.dropsMax).map(\.claim))
        return claims.isEmpty ? [] : [.lock(.drop(claims))]
    }

    /// How long a claim waits for its absent node; `nil` for indefinitely.
    package func length(
        of record: TaskRecord, _ token: FencingToken, on node: NodeID, absentSince: Instant
    ) -> Duration? {
        guard let task = table.owner(of: record), let limit = task.spec.patienceLimit,
            !isVain(record, token, of: task), mayPause(node)
        else { return .zero }
        let (row, isPart) = (record.row(token), record.id != task.id)
        let count = (isPart ? task.latestAttempt : row)?.count ?? .first
        let isLast = !task.spec.runsAgain(after: .loss, count)
        guard let row, let started = row.started, !row.phase.isTerminal else {
            return isLast && !isPart ? limit : .zero
        }
        if !isLast, !mayMove(task.spec, from: node) {
            // A multi-node task can't wait for ever: its other ranks occupy their nodes.
            return task.spec.rankCount > 1 ? limit : nil
        }
        // Subtract the lease length: the node was last heard from about one lease before
        // `absentSince`.
        let saved = max(started, task.checkpoints.first?.time ?? started)
        let work = clock.time(at: absentSince) - saved - leaseLength
        return Self.length(atStake: work, isLastAttempt: isLast, limit: limit)
    }

    /// Whether a paused attempt's claim may be dropped only once another node has room for its
    /// task.
    package func needsRoom(_ record: TaskRecord, _ token: FencingToken, on node: NodeID) -> Bool {
        guard let task = table.owner(of: record), task.spec.rankCount == 1,
            task.spec.patienceLimit != nil, !isVain(record, token, of: task), mayPause(node),
            let row = record.row(token), row.started != nil, !row.phase.isTerminal
        else { return false }
        return task.spec.runsAgain(after: .loss, row.count)
    }

    /// Whether a node other than `node` could start a task, because it has room, runs a preemptible
    /// task, or has claimed any task since `end`.
    private func mayStart(
        _ spec: TaskSpec, awayFrom node: NodeID, since end: Instant, _ holders: HolderIndex
    ) -> Bool {
        let time = clock.time(at: end)
        return membership.members.contains { member in
            guard member.id != node, member.state.isInReach,
                Eligibility.mayRun(spec, on: member.metadata)
            else { return false }
            return holders.load(of: member).admits(spec.resources)
                || holders.tasks(of: member.id).lazy.compactMap(table.record).contains {
                    $0.spec.isPreemptible || $0.latestAttempt?.claimed ?? time > time
                }
        }
    }

    private func mayPause(_ node: NodeID) -> Bool {
        membership.member(node).map { NodeAbilities.mayPause($0.metadata) } ?? true
    }

    /// Whether the lock's leader may drop an unreachable node's claim on this task.
    ///
    /// True for `--on-partition pause`, and also for `rerun`, which the holder's default may have
    /// turned into `pause`. False for a `rerun` task with `--restart never`: after a forced quorum,
    /// it waits for an operator.
    private func isDroppable(_ spec: TaskSpec) -> Bool {
        spec.onPartition == .pause || spec.onPartition == .rerun && spec.restart != .never
    }

    /// Whether the attempt is pointless: its task is canceled or closed, or its rank 0 has ended.
    private func isVain(_ record: TaskRecord, _ token: FencingToken, of task: TaskRecord) -> Bool {
        task.isCancelRequested || task.outcome != nil || record.hasOutlived(task, under: token)
    }

    /// Whether other nodes could run the task, now or once they reconnect or are resumed.
    private func mayMove(_ spec: TaskSpec, from node: NodeID) -> Bool {
        let others = membership.members.lazy.filter { member in
            var metadata = member.metadata
            metadata.drain = nil
            return member.id != node && member.state != .left && member.state != .evicted
                && Eligibility.mayRun(spec, on: metadata)
        }
        return Array(others.prefix(spec.rankCount)).count == spec.rankCount
    }
}

import Gossip
import Lock
package import Model

/// Gives each report the parts that it reads.
extension Node {
    /// How long a daemon that has had no lease yet counts as ready without a quorum.
    ///
    /// A script that starts a whole cluster may wait for each node before it starts the next.
    static let startGrace: Duration = .seconds(60)

    /// Why tasks wait at this moment; without a time, the report names no time left.
    package func waits(at now: Instant?) -> WaitReport {
        WaitReport(
            configuration: configuration, membership: membership, lock: lock, table: table,
            images: images, scheduler: scheduler, arrays: arrays, schedules: schedules, gate: gate,
            clock: clock, limits: limitReport, ranks: rankReport, takesWork: lifecycle.takesWork,
            ownTroubles: now.map(troubles) ?? [],
            stuckCount: supervisor.stuckCount, now: now,
            outage: QuorumLoss(diagnosing: lock, membership)?.wait ?? lock.recoveryWait(at: now))
    }

    /// Examines this node's view of its cluster.
    package func health(at now: Instant) -> ClusterHealth {
        let members = membership.members.filter { $0.state != .left && $0.state != .evicted }
        let checks = HealthChecks(
            id: id, configuration: configuration, lock: lock, table: table, scheduler: scheduler,
            features: features, clock: clock,
            members: members.sorted { ($0.name, $0.id) < ($1.name, $1.id) }, hindrance: hindrance,
            quorumLoss: QuorumLoss(diagnosing: lock, membership), takesWork: lifecycle.takesWork,
            ownTroubles: troubles(at: now), now: now)
        return ClusterHealth(checks)
    }

    /// Why a node should get no requests from a load balancer; `nil` when it is ready.
    ///
    /// It names no node, since anybody may ask.
    package func unreadiness(at now: Instant) -> Refusal? {
        if let refusal = hindrance { return refusal }
        let isStarting = lease.guardDeadline == nil && now - lifecycle.started < Node.startGrace
        guard !isStarting, QuorumLoss(diagnosing: lock, membership) != nil else { return nil }
        return Refusal(
            .unavailable,
            "no task can start: the lock has no quorum; run 'client health' for details")
    }

    /// The task or array for which this node keeps room.
    package var keptRoom: TaskID? { scheduler.stealer.favored.map(arrays.owner) }

    /// The task table at this moment.
    package var tableSnapshot: TableSnapshot {
        TableSnapshot(
            tasks: table.tasks, runningArrays: arrays.runningIDs,
            names: Dictionary(memberNames) { first, _ in first })
    }

    /// What each submitter has at this moment; no single task is visited.
    package var submitterShares: SubmitterShares {
        var queued: [TaskID: Int] = [:]
        for id in arrays.openIDs { queued[id] = arrays.report(id)?.status.counts[.queued] }
        return SubmitterShares(
            capacity: scheduler.holders.capacity(of: membership), table: tableSnapshot,
            queuedMembers: queued)
    }

    /// How much work waits and runs, by counters; no task is visited.
    package var queueLength: QueueLength {
        // The table counts each open array as one queued task.
        let (tasks, members) = (table.stateCounts, arrayMemberCounts)
        func count(_ state: TaskState) -> Int { (tasks[state] ?? 0) + (members[state] ?? 0) }
        return QueueLength(
            queued: max(count(.queued) - arrays.openIDs.count, 0),
            running: count(.claimed) + count(.running))
    }

    /// The states of an array's members; `nil` when there is no such array.
    package func memberStates(of id: TaskID) -> MemberStates? { arrays.report(id)?.memberStates }

    /// What this node's own tasks use; zero while they have not been measured.
    package func used(at now: Instant) -> Resources {
        queries.use.ownUse(supervisor, at: now) ?? .zero
    }

    /// Lets a scan read the next part of the table.
    package func advance(_ scan: inout UsageScan) { scan.step(over: table, arrays.report) }

    /// The queues that grow with the load, each with its bound.
    package var queues: [NodeQueue] {
        [
            NodeQueue("requests that wait for disks", writes.count, max: PendingWrites.countMax),
            NodeQueue("readings of logs", logs.readCount, max: LogService.readsMax),
            NodeQueue("effects that nobody has performed", effects.count, max: 0),
            NodeQueue(
                "candidates to steal", scheduler.stealer.candidateCount,
                max: table.heldMax + arrays.offeredCount),
            NodeQueue("rumours", membership.rumourCount, max: GossipConfiguration.rumoursMax),
            NodeQueue(
                "writes of the lock that the disk has not taken", lock.unwrittenCount,
                max: LockNode.unwrittenCountMax),
            NodeQueue("bulk cancels", bulkCancels.count, max: BulkCancels.countMax),
            NodeQueue("cancel holds", gate.holds.count, max: CancelHolds.countMax),
            NodeQueue("start times", gate.delays.count, max: 2 * table.heldMax),
            NodeQueue("snapshots", snapshots.count, max: Snapshots.countMax),
            scheduler.systemFiles.queue,
        ] + replica.queues + trees.queues
    }
}

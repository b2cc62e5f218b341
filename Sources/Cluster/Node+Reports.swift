import Content
package import Model

/// Builds the reports from the node's components.
extension Node {
    /// How long a new daemon reports ready although it has no quorum yet.
    ///
    /// A script that starts a whole cluster may wait for each node before it starts the next.
    static let startGrace: Duration = .seconds(60)

    /// Why tasks are waiting; if `now` is `nil`, the report omits remaining times.
    package func waits(at now: Instant?) -> WaitReport {
        WaitReport(
            configuration, membership, lock, table, content, dispatcher, clock,
            takesWork: lifecycle.takesWork, ownTroubles: now.map(troubles) ?? [],
            stuckCount: executor.supervisor.stuckCount, frozen: executor.supervisor.frozen, at: now)
    }

    /// Checks the cluster's health as this node sees it.
    package func health(at now: Instant) -> ClusterHealth {
        let checks = HealthChecks(
            configuration, membership, lock, table, dispatcher.scheduler, clock,
            takesWork: lifecycle.takesWork, ownTroubles: troubles(at: now), at: now)
        return ClusterHealth(checks)
    }

    /// A scan for the unfetched results and current data sets whose replicas are to be counted; run
    /// it off the node's thread.
    package var resultCensus: @Sendable () -> ResultCensus {
        let sets = Dictionary(
            grouping: dataSets.rows.filter { $0.ending == nil }, by: \.tree.digest)
        let (names, files) = (sets.mapValues { $0.map(\.name) }, content.trees.index.awaitedFiles)
        return { [table, membership] in ResultCensus(table, files(), sets: names, membership) }
    }

    /// Why a load balancer should avoid this node; `nil` when it is ready.
    ///
    /// The text names no node, since the probe is unauthenticated.
    package func unreadiness(at now: Instant) -> Refusal? {
        if let refusal = membership.nonMemberRefusal { return refusal }
        let isStarting =
            executor.lease.guardDeadline == nil && now - lifecycle.started < Node.startGrace
        guard !isStarting, QuorumLoss(diagnosing: lock, membership) != nil else { return nil }
        return Refusal(
            .unavailable,
            "no task can start: the lock has no quorum; run 'client health' for details")
    }

    /// What is wrong with this node at the moment.
    func troubles(at now: Instant) -> [NodeTrouble] {
        troubleWatch.troubles(
            configuration, lock, table, content.trees.stored, executor,
            dispatcher.scheduler.stealer, lifecycle, writeOpenSince: tickets.awaited?.since, at: now
        )
    }

    /// What has come of each task's updates; `nil` where there is no such task.
    package func updateReports(of ids: some Sequence<TaskID>, at now: Instant) -> [UpdateReport?] {
        let (isInTouch, wall) = (waits(at: now).lockWait == nil, clock.wall.time(at: now))
        return ids.map(table.record).map { record in
            record.map {
                UpdateReport(
                    $0, table, dispatcher.arrays, membership, isInTouch: isInTouch, at: wall)
            }
        }
    }

    /// When queued tasks start at the latest; ask the result off the node's thread.
    package func latestStarts(at now: Instant) -> LatestStart {
        LatestStart(table, dispatcher, membership, at: clock.wall.time(at: now))
    }

    /// Where a recipient's messages go, and how the last ones went; `nil` if nowhere.
    package func destination(of recipient: Recipient) -> DestinationStatus? {
        notifier.status(of: recipient)
    }

    /// The submitters' limits, and their usage.
    package var limitReport: LimitReport { LimitReport(dispatcher, table) }

    /// The task table at this moment.
    package var tableSnapshot: TableSnapshot {
        TableSnapshot(
            table, runningArrays: dispatcher.arrays.runningIDs,
            names: Dictionary(memberNames) { first, _ in first })
    }

    /// Each submitter's current share of the cluster, computed without scanning the tasks.
    package var submitterShares: SubmitterShares {
        var queued: [TaskID: Int] = [:]
        for id in dispatcher.arrays.openIDs {
            queued[id] = dispatcher.arrays.report(id)?.status.counts[.queued]
        }
        return SubmitterShares(
            capacity: dispatcher.scheduler.holders.capacity(of: membership), table: tableSnapshot,
            queuedMembers: queued)
    }

    /// The amount of queued and running work, from counters, not a scan.
    package var queueLength: QueueLength {
        // The table counts an unfinished array as one queued task; count the array's members
        // instead.
        let (tasks, members) = (table.stateCounts, arrayMemberCounts)
        func count(_ state: TaskState) -> Int { (tasks[state] ?? 0) + (members[state] ?? 0) }
        return QueueLength(
            queued: max(count(.queued) - dispatcher.arrays.openIDs.count, 0),
            running: count(.claimed) + count(.running))
    }

    /// The states of an array's members; `nil` when there is no such array.
    package func memberStates(of id: TaskID) -> MemberStates? {
        dispatcher.arrays.report(id)?.memberStates
    }

    /// What this node's own tasks use; zero while they have not been measured.
    package func used(at now: Instant) -> Resources {
        executor.queries.use.ownUse(executor.supervisor, at: now) ?? .zero
    }

    /// GPU readings of this node, and of the peers that answered a recent usage query.
    package func gpus(at now: Instant) -> [NodeID: (readings: [GPUReading], isAwaited: Bool)] {
        executor.queries.use.gpus(at: now).merging([id: (executor.supervisor.devices.gpus, false)])
        { $1 }
    }

    /// Advances a usage scan over the next part of the table.
    package func advance(_ scan: inout UsageScan) {
        scan.step(over: table, usageIndex, dispatcher.arrays.report)
    }
}

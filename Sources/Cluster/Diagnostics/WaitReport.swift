import Gossip
import Lock
package import Model

/// Says why tasks wait, as one node sees it; the only source of a `WaitReason`.
///
/// The *standing* waits follow from a task's own record and the lock, and are cheap enough for lists.
/// The others need a look at every member.
package struct WaitReport {
    private let node: Node
    /// `nil` where no time left is wanted.
    private let now: Instant?
    /// Why the lock grants nothing to anybody.
    private let outage: WaitReason?

    /// Looks at a node as it is at this moment.
    package init(_ node: Node, at now: Instant) { self.init(node, time: now) }

    /// The same without any time left, for lists.
    init(untimed node: Node) { self.init(node, time: nil) }

    private init(_ node: Node, time: Instant?) {
        self.node = node
        now = time
        if let loss = QuorumLoss(diagnosing: node.lock, node.membership) {
            outage = loss.wait
        } else if node.lock.isRecovering {
            outage = WaitReason(
                .recovery,
                "the lock was recovered, and grants no task until the leases of the lost quorum "
                    + "have expired", timeLeft: time.flatMap(node.lock.recoveryLeft))
        } else {
            outage = nil
        }
    }

    // MARK: The cluster

    /// Why no task can start, as far as this node can tell; `nil` when the lock can grant tasks.
    package var lockWait: WaitReason? { outage ?? missingLease }

    /// How long the lease of an unreachable holder of tasks still lasts; `nil` if unknown or over.
    package func leaseLeft(of holder: NodeID) -> Duration? {
        now.flatMap { node.lock.leaseLeft(of: holder, at: $0) }
    }

    private var missingLease: WaitReason? {
        guard let now, !node.lock.holdsLease(at: now) else { return nil }
        return WaitReason(
            .noQuorum, "this node has no lease: the lock's voters do not answer",
            remedy: "if that lasts, check the voters with 'client nodes' and in their logs")
    }

    // MARK: One task

    /// Why a task waits; `nil` if it is unknown, runs normally, or has a confirmed end.
    package func wait(of id: TaskID) -> WaitReason? {
        guard let record = node.table.record(id), record.isTask, record.outcome == nil
        else { return nil }
        if record.state.isTerminal {
            return outage?.prefixed("the task's end is not confirmed; ")
        }
        guard record.state == .queued else {
            return absentHolder(of: record) ?? cutOffHolder(of: record)
                ?? placement(of: record).preparation
        }
        if record.isCancelRequested { return outage }
        let placement = placement(of: record)
        let blocked = [dependencies(of: record).wait, placement.clusterWideObstacle, outage]
        if let wait = WaitReason(allOf: blocked) ?? arrayWait(of: record) { return wait }
        guard placement.arrayObstacle == nil else { return nil }
        return placement.missingFiles ?? delay(of: placement.record)
            ?? (node.configuration.takesTasks ? missingLease : nil)
            ?? doubt(about: record, placement) ?? placement.roomOrTurn
    }

    /// For each member, why it has not taken a task; empty when there is no such task.
    func verdicts(on id: TaskID) -> [NodeVerdict] {
        guard let record = node.table.record(id) else { return [] }
        let position = QueuePosition(
            of: record, node.table, node.arrays, node.gate, node.scheduler.holders, node.membership)
        let placement = placement(of: record)
        // Missing files are the cause of their backoff, and each verdict names them.
        let delay = placement.missingFiles == nil ? delay(of: placement.record) : nil
        let shared = [dependencies(of: record).wait, outage ?? delay]
        return placement.verdicts(
            absentHolder: absentHolder(of: record)?.reason,
            sharedObstacles: shared.compactMap { $0?.reason }, ahead: position?.text)
    }

    /// Why no reachable member is known to be able to run a queued task; `nil` when one is.
    package func obstacleEverywhere(to id: TaskID) -> WaitReason? {
        guard let record = node.table.record(id), record.state == .queued else { return nil }
        let placement = placement(of: record)
        return placement.clusterWideObstacle ?? doubt(about: record, placement)
    }

    /// A task's status, with its standing wait.
    func status(of record: TaskRecord) -> TaskStatus {
        var status = StatusReport.task(record, node.membership)
        status.waitsFor = standingWait(of: record)?.reason
        if !record.spec.dependencies.isEmpty {
            status.dependencies = dependencies(of: record).statuses
        }
        node.arrays.report(record.spec.owningArray ?? record.id)?.complete(&status) { chunk in
            node.table.chunkRow(chunk).map { StatusReport.task($0, node.membership) }
        }
        return status
    }

    // MARK: Standing waits

    private func standingWait(of record: TaskRecord) -> WaitReason? {
        guard record.state == .queued else { return absentHolder(of: record) }
        return WaitReason(allOf: [dependencies(of: record).wait, outage]) ?? arrayWait(of: record)
    }

    /// An array waits for the node of its lowest open chunk, or else for its running members.
    private func arrayWait(of record: TaskRecord) -> WaitReason? {
        guard record.spec.array != nil, let array = node.arrays.report(record.id) else {
            return nil
        }
        if let chunk = array.lowestOpenChunk.flatMap(node.table.chunkRow),
            let member = chunk.spec.chunk?.indices.first, let wait = absentHolder(of: chunk)
        {
            return wait.prefixed("member \(member): ")
        }
        return array.limitWait
    }

    /// What happens next to a task whose node is unreachable; `nil` for every other task.
    private func absentHolder(of record: TaskRecord) -> WaitReason? {
        guard !record.state.isTerminal, record.state != .queued, let attempt = record.latestAttempt,
            let holder = node.membership.member(attempt.node), !holder.state.isInReach
        else { return nil }
        let name = holder.name
        // From a minority, nodes that are working fine look dead.
        if let outage, outage.kind == .noQuorum {
            return outage.prefixed("its node \(name) is unreachable; ")
        }
        let cause = "its node \(name) \(MemberState(holder.state).predicate); "
        // A forced quorum can't know whether a task that must run only once is still running.
        let isInherited = attempt.token.generation < node.lock.generation
        let waits = record.spec.onPartition == .wait || record.spec.restart == .never && isInherited
        if waits, holder.state != .evicted {
            return WaitReason(
                .absentNode, cause + "the task waits for it, or for 'client nodes forget \(name)'",
                remedy: "start node \(name); forget it only once its machine is switched off, or "
                    + "the task may run twice")
        }
        if let outage { return outage.prefixed(cause) }
        if !record.isCancelRequested, node.scheduler.isClaimVoid(record) {
            return WaitReason(.turn, cause + "the task waits for another node")
        }
        let future =
            record.isCancelRequested
            ? "is canceled, and ends"
            : record.spec.runsAgain(after: .loss, attempt.count)
                ? "will run elsewhere" : "will be marked lost"
        return WaitReason(
            .lease, cause + "the task \(future) when that node's lease expires",
            timeLeft: leaseLeft(of: holder.id))
    }

    // MARK: Other waits

    /// A task that runs on this node, and will be stopped unless the quorum returns.
    private func cutOffHolder(of record: TaskRecord) -> WaitReason? {
        guard var wait = outage, wait.kind == .noQuorum, record.latestAttempt?.node == node.id,
            record.spec.onPartition == .rerun, let now, let session = node.lock.session
        else { return nil }
        wait.reason += "; without one, the task is stopped when this node's lease expires"
        wait.timeLeft = max(session.leaseUntil - now, .zero)
        return wait
    }

    /// An array that has begun shows that some node can run it.
    private func doubt(about record: TaskRecord, _ placement: PlacementReport) -> WaitReason? {
        node.arrays.state(of: record) == .queued ? placement.doubt : nil
    }

    /// The pause before a queued task's next attempt.
    private func delay(of record: TaskRecord) -> WaitReason? {
        guard let now, record.state == .queued, let attempt = record.latestAttempt else {
            return nil
        }
        // Members of the lock's log know the time. Others derive it from the holder's clock.
        let length =
            attempt.started == nil
            ? RestartBackoff.delay(afterFailedCreation: attempt.token, of: record)
            : RestartBackoff.delay(before: record)
        let derived = attempt.ended.map { min($0 + length - node.clock.wall.time(at: now), length) }
        guard let left = node.lock.delayLeft(of: record.id, at: now) ?? derived, left > .zero
        else { return nil }
        if attempt.phase == .lost, attempt.started != nil {
            return WaitReason(
                .lease, "the task runs again when the lease of its last attempt has expired",
                timeLeft: left)
        }
        let cause = attempt.started == nil ? "could not start" : "has ended"
        return WaitReason(
            .backoff, "the task's last attempt \(cause), and the next one waits for its backoff",
            timeLeft: left)
    }

    private func dependencies(of record: TaskRecord) -> DependencyReport {
        DependencyReport(
            record: record, gate: node.gate, arrays: node.arrays, table: node.table,
            scheduleObstacle: node.schedules.obstacle(to: record),
            clockProblem: node.clock.agreement.problem(of: node.configuration.name),
            wallTime: now.map(node.clock.wall.time))
    }

    private func placement(of record: TaskRecord) -> PlacementReport {
        let array = node.arrays.report(record.id)
        return PlacementReport(
            record: array?.requeuedChunk.flatMap(node.table.chunkRow) ?? record,
            arrayObstacle: array?.obstacle, membership: node.membership,
            members: node.nodes(at: now ?? .zero), scheduler: node.scheduler,
            favored: node.scheduler.stealer.favored.map { node.arrays.owner(of: $0) },
            images: node.images, isLeaseHeld: missingLease == nil,
            takesWork: node.lifecycle.takesWork,
            ownTroubles: NodeTrouble.all(of: node, at: now ?? .zero),
            stuckCount: node.supervisor.stuckCount)
    }
}

import Administration
package import Content
import Execution
package import Gossip
package import Lock
package import Messaging
package import Model
package import Scheduling
package import Table

/// Explains why tasks wait, as one node sees it; the only source of a `WaitReason`.
///
/// Some reasons, called *standing* waits, need only a task's record and the lock, so every status
/// has them. The others inspect every node. This is a class, since copying a struct
/// would retain every field.
package final class WaitReport {
    let configuration: any ReportSettings
    let membership: Membership
    let lock: LockNode
    let table: TaskTable
    let images: ImageReplica
    let dispatcher: Dispatcher
    let clock: NodeClock
    let takesWork: Bool
    let ownTroubles: [NodeTrouble]
    let stuckCount: Int
    /// Since when each of this node's containers is frozen.
    let frozen: [ContainerID: Instant]
    /// The current time; `nil` to skip estimates of the time left.
    let now: Instant?
    /// The reason for a cluster-wide lock outage, if any.
    let outage: WaitReason?
    /// The members, without the earlier identities of reinstalled nodes.
    private lazy var members = StatusReport.members(
        membership, lock, dispatcher.scheduler.holders, isActive: takesWork,
        ownTroubles: ownTroubles
    ).withoutReplaced

    /// Captures the node's state; if `now` is `nil`, the report does not say how long waits will
    /// last.
    package init(
        _ configuration: any ReportSettings, _ membership: Membership, _ lock: LockNode,
        _ table: TaskTable, _ content: ContentService, _ dispatcher: Dispatcher, _ clock: NodeClock,
        takesWork: Bool, ownTroubles: [NodeTrouble], stuckCount: Int,
        frozen: [ContainerID: Instant], at now: Instant?
    ) {
        outage = QuorumLoss(diagnosing: lock, membership)?.wait ?? lock.recoveryWait(at: now)
        (self.configuration, self.membership, self.lock) = (configuration, membership, lock)
        (self.table, self.images, self.dispatcher) = (table, content.images, dispatcher)
        (self.clock, self.now, self.takesWork) = (clock, now, takesWork)
        (self.ownTroubles, self.stuckCount, self.frozen) = (ownTroubles, stuckCount, frozen)
    }

    private var limits: LimitReport { LimitReport(dispatcher, table) }
    private var ranks: RankReport { RankReport(dispatcher, table, membership) }
    private var pauses: PauseReport {
        PauseReport(
            membership: membership, lock: lock, table: table, clock: clock.wall, frozen: frozen)
    }
    private var outlook: OutlookReport {
        OutlookReport(
            plan: dispatcher.scheduler.rankPlan, membership: membership,
            now: now.map(clock.wall.time))
    }

    // MARK: The cluster

    /// Why no task can start, as far as this node can tell; `nil` when the lock can grant tasks.
    package var lockWait: WaitReason? { outage ?? missingLease }

    /// The time left on an unreachable holder's lease; `nil` if unknown or over.
    func leaseLeft(of holder: NodeID) -> Duration? {
        now.flatMap { lock.leaseLeft(of: holder, at: $0) }
    }

    private var missingLease: WaitReason? {
        guard let now, !lock.holdsLease(at: now) else { return nil }
        return WaitReason(
            .noQuorum, "this node has no lease: the lock's voters do not answer",
            remedy: "if that lasts, check the voters with 'client nodes' and in their logs")
    }

    // MARK: One task

    /// Why a task waits; `nil` if the task is unknown, runs normally, or has a committed outcome.
    package func wait(of id: TaskID) -> WaitReason? {
        guard let record = table.record(id), record.kind.hasState, record.outcome == nil
        else { return nil }
        if record.state.isTerminal {
            return outage?.prefixed("the task's end is not confirmed; ")
        }
        guard record.state == .queued else {
            return absentHolder(of: record) ?? cutOffHolder(of: record)
                ?? ranks.wait(of: record) ?? placement(of: record).preparation
        }
        if record.isCancelRequested { return outage }
        let placement = placement(of: record)
        let blocked = [dependencies(of: record).wait, obstacle(to: placement)]
        if let wait = WaitReason(allOf: blocked) ?? arrayWait(of: record) { return wait }
        return placement.arrayObstacle == nil ? turn(of: record, placement) : nil
    }

    /// What keeps a queued task from starting even if there is room, apart from its dependencies.
    func obstacle(to placement: PlacementReport) -> WaitReason? {
        WaitReason(allOf: [lowLimit(for: placement), placement.clusterWideObstacle, outage])
    }

    /// Why a queued task waits that has no obstacle.
    func turn(of record: TaskRecord, _ placement: PlacementReport) -> WaitReason {
        placement.missingFiles ?? delay(of: placement.record)
            ?? (configuration.takesTasks ? missingLease : nil)
            ?? limitWait(of: placement) ?? doubt(about: record, placement)
            ?? placement.addingHints(to: outlook.wait(of: record) ?? placement.roomOrTurn, table)
    }

    /// Explains for each node why it has not claimed the task; empty if the task is unknown.
    package func verdicts(on id: TaskID) -> [NodeVerdict] {
        guard let record = table.record(id) else { return [] }
        let position = QueuePosition(of: record, table, dispatcher, membership)
        var placement = placement(of: record)
        if let attempt = record.roster?.token, attempt == record.latestAttempt?.token {
            placement.rankHolders = ranks.context.claims(for: attempt, of: record).map { $0?.node }
        }
        // Omit a backoff caused by missing files: each node's verdict already lists the files.
        let delay = placement.missingFiles == nil ? delay(of: placement.record) : nil
        let limit = lowLimit(for: placement) ?? limitWait(of: placement)
        let shared = [dependencies(of: record).wait, limit, outage ?? delay]
        return placement.verdicts(
            absentHolder: absentHolder(of: record)?.reason,
            sharedObstacles: shared.compactMap { $0?.reason }, ahead: position?.text)
    }

    /// Why no reachable node seems able to run a queued task; `nil` if some node can.
    package func obstacleEverywhere(to id: TaskID) -> WaitReason? {
        guard let record = table.record(id), record.state == .queued else { return nil }
        let placement = placement(of: record)
        return placement.clusterWideObstacle ?? lowLimit(for: placement)
            ?? doubt(about: record, placement)
    }

    /// A task's status; it includes a wait reason only if the task's record and the lock are enough
    /// to determine the reason.
    package func status(of record: TaskRecord) -> TaskStatus {
        var status = StatusReport.task(record, membership)
        status.waitsFor = standingWait(of: record)?.reason
        if record.spec.onPartition == .pause, record.outcome == nil {
            let chunk = dispatcher.arrays.report(record.id)?.lowestOpenChunk.flatMap(table.chunkRow)
            status.pause = pauses.status(of: chunk ?? record)
        }
        if !record.kind.startsAlone { ranks.complete(&status, of: record) }
        if !record.spec.dependencies.isEmpty {
            status.dependencies = dependencies(of: record).statuses
        }
        dispatcher.arrays.report(record.listedID)?.complete(&status) { chunk in
            table.chunkRow(chunk).map { StatusReport.task($0, membership) }
        }
        status.keeping = Keeping(of: record, table, membership)
        return status
    }

    // MARK: Standing waits

    private func standingWait(of record: TaskRecord) -> WaitReason? {
        guard record.state == .queued else {
            return absentHolder(of: record)
                ?? (record.state.isTerminal ? nil : ranks.absentRank(of: record))
        }
        return WaitReason(allOf: [dependencies(of: record).wait, outage]) ?? arrayWait(of: record)
            ?? outlook.reservation(of: record)
    }

    /// Why an array waits: `--max-parallel`, or its first open chunk is on an unreachable node.
    private func arrayWait(of record: TaskRecord) -> WaitReason? {
        guard record.spec.array != nil, let array = dispatcher.arrays.report(record.id) else {
            return nil
        }
        if let chunk = array.lowestOpenChunk.flatMap(table.chunkRow),
            let member = chunk.spec.chunk?.indices.first, let wait = absentHolder(of: chunk)
        {
            return wait.prefixed("member \(member): ")
        }
        return array.limitWait
    }

    /// What happens next to a task whose node is unreachable; `nil` for every other task.
    private func absentHolder(of record: TaskRecord) -> WaitReason? {
        if record.spec.onPartition == .pause, !record.isCancelRequested,
            let wait = pauses.wait(of: record, outage: outage, at: now)
        {
            return wait
        }
        guard !record.state.isTerminal, record.state != .queued, let attempt = record.latestAttempt,
            let holder = membership.member(attempt.node), !holder.state.isInReach
        else { return nil }
        let name = holder.name
        // Without quorum, this node may be the one cut off, and healthy nodes look dead.
        if let outage, outage.kind == .noQuorum {
            let pauses =
                record.spec.onPartition == .pause && NodeAbilities.mayPause(holder.metadata)
            let fate = pauses ? "the task runs on there, or is paused; " : ""
            return outage.prefixed("its node \(name) is unreachable; \(fate)")
        }
        let cause = "its node \(name) \(MemberState(holder.state).predicate); "
        // After a forced quorum, a run-once task of the old generation may still be running.
        let isInherited = attempt.token.generation < lock.generation
        let policy = record.spec.onPartition
        let waits =
            policy == .wait || policy == .rerun && record.spec.restart == .never && isInherited
        if waits, holder.state != .evicted {
            return WaitReason(
                .absentNode, cause + "the task waits for it, or for 'client nodes forget \(name)'",
                remedy: "start node \(name); forget it only once its machine is switched off, or "
                    + "the task may run twice")
        }
        if let outage { return outage.prefixed(cause) }
        if !record.isCancelRequested, dispatcher.scheduler.voids.isFreed(record) {
            return WaitReason(.turn, cause + "the task waits for another node")
        }
        let future =
            if record.isCancelRequested {
                "is canceled, and ends"
            } else if policy == .pause, NodeAbilities.mayPause(holder.metadata) {
                "is paused"
            } else if record.spec.runsAgain(after: .loss, attempt.count) {
                "will run elsewhere"
            } else {
                "will be marked lost"
            }
        return WaitReason(
            .lease, cause + "the task \(future) when that node's lease expires",
            timeLeft: leaseLeft(of: holder.id))
    }

    // MARK: Other waits

    /// The wait reason for a task on this node that will stop or pause unless quorum returns.
    private func cutOffHolder(of record: TaskRecord) -> WaitReason? {
        guard var wait = outage, wait.kind == .noQuorum,
            record.latestAttempt?.node == membership.id,
            record.spec.onPartition != .wait, let now, let session = lock.session
        else { return nil }
        let fate =
            record.spec.onPartition == .pause && configuration.canPause ? "paused" : "stopped"
        wait.reason += "; without one, the task is \(fate) when this node's lease expires"
        wait.timeLeft = max(session.leaseUntil - now, .zero)
        return wait
    }

    /// The wait reason for a queued task that by itself needs more than its submitter's limits
    /// allow.
    private func lowLimit(for placement: PlacementReport) -> WaitReason? {
        let record = placement.record
        guard record.state == .queued, placement.arrayObstacle == nil else { return nil }
        return limits.obstacle(
            to: record.spec,
            needing: record.spec.total(record.demand(on: membership.id, membership)))
    }

    /// The wait reason if a queued task plus its submitter's running tasks would exceed a limit.
    private func limitWait(of placement: PlacementReport) -> WaitReason? {
        let record = placement.record
        guard record.state == .queued else { return nil }
        return limits.wait(
            of: record.spec,
            needing: record.spec.total(record.demand(on: membership.id, membership)),
            at: now.map(clock.wall.time))
    }

    /// The wait reason if no node is confirmed eligible; `nil` for an array that has started.
    private func doubt(about record: TaskRecord, _ placement: PlacementReport) -> WaitReason? {
        dispatcher.arrays.state(of: record) == .queued ? placement.doubt : nil
    }

    /// The backoff before a queued task's next attempt.
    private func delay(of record: TaskRecord) -> WaitReason? {
        guard let now, record.state == .queued, let attempt = record.latestAttempt else {
            return nil
        }
        // Nodes with the lock's log know the backoff; others estimate it from the attempt's end.
        let length =
            attempt.started == nil
            ? RestartBackoff.delay(afterFailedCreation: attempt.token, of: record)
            : RestartBackoff.delay(before: record)
        let derived = attempt.ended.map { min($0 + length - clock.wall.time(at: now), length) }
        guard let left = lock.delayLeft(of: record.id, at: now) ?? derived, left > .zero
        else { return nil }
        if attempt.phase == .lost, attempt.started != nil {
            return WaitReason(
                .lease, "the task runs again when the lease of its last attempt has expired",
                timeLeft: left)
        }
        if !record.kind.startsAlone, record.kind.standsForItself, attempt.started == nil {
            return WaitReason(.backoff, "the task claims its nodes again shortly", timeLeft: left)
        }
        let cause = attempt.started == nil ? "could not start" : "has ended"
        return WaitReason(
            .backoff, "the task's last attempt \(cause), and the next one waits for its backoff",
            timeLeft: left)
    }

    func dependencies(of record: TaskRecord) -> DependencyReport {
        DependencyReport(
            record: record, gate: dispatcher.gate, arrays: dispatcher.arrays, table: table,
            scheduleObstacle: dispatcher.schedules.obstacle(to: record),
            clockProblem: clock.agreement.problem(of: configuration.name),
            wallTime: now.map(clock.wall.time))
    }

    func placement(of record: TaskRecord) -> PlacementReport {
        let array = dispatcher.arrays.report(record.id)
        let record = array?.requeuedChunk.flatMap(table.chunkRow) ?? record
        let room = RoomReport(
            record: record,
            favored: dispatcher.scheduler.keptRoom.map {
                (dispatcher.arrays.owner(of: $0.task), $0.level)
            }, plan: dispatcher.scheduler.rankPlan, holders: dispatcher.scheduler.holders,
            table: table, membership: membership,
            now: now.map(clock.wall.time))
        return PlacementReport(
            record: record,
            arrayObstacle: array?.obstacle, membership: membership,
            members: members, scheduler: dispatcher.scheduler, room: room,
            images: images, isLeaseHeld: missingLease == nil,
            takesWork: takesWork, ownTroubles: ownTroubles, stuckCount: stuckCount)
    }

}

extension LockNode {
    /// Why a recovered lock grants nothing yet; `nil` when it is not recovering.
    func recoveryWait(at now: Instant?) -> WaitReason? {
        guard isRecovering else { return nil }
        return WaitReason(
            .recovery,
            "the lock was recovered, and grants no task until the leases of the lost quorum "
                + "have expired", timeLeft: now.flatMap(recoveryLeft))
    }
}

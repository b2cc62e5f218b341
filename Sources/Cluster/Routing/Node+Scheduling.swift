import Gossip
import Lock
import Model

/// Routes scheduling actions.
extension Node {
    @inline(never) mutating func perform(_ actions: [Scheduling.Action]) {
        for action in actions {
            switch action {
            case .common(let action): perform(action)
            case .timer(let timer, let due): timers.insert(.scheduling(timer), due: due)
            case .alarm(let user, let time): clock.agreement.setAlarm(time, for: user, at: now)
            case .table(let event): table(event)
            case .lock(let event): lock(event)
            case .trees(let command): trees(command)
            case .supervisor(let command): supervisor(command)
            case .endChunks(let array):
                for id in executor.supervisor.claims(where: { $0.spec.chunkID?.array == array }) {
                    supervisor(.end(id, because: .canceled))
                }
            case .persistLimits(let rows, let ticket):
                emit(.persist(rows, tickets.issue(for: .limits(ticket))))
            case .loadTimeZone(let name): emit(.loadTimeZone(name))
            case .checkSystemFiles(let paths): emit(.checkSystemFiles(paths))
            case .checkUser(let user): emit(.checkUser(user))
            case .findPort(let id): emit(.findPort(id))
            case .taskChanged(let task): emit(.observe(.taskChanged(task)))
            case .claimsRequested(let count): emit(.observe(.claimsRequested(count: count)))
            case .claimTook(let id, let time): emit(.observe(.stageEnded(.claim, id, time)))
            case .scheduler(let event): dispatcher.scheduler.handle(event, at: now)
            case .yieldToData(let array, let chunks, let waited):
                guard let spec = table.record(array)?.spec else { break }
                dispatcher.yieldToData(
                    of: spec, chunks, for: array, since: now - waited, replica.table, membership,
                    content,
                    at: now)
            case .wakeScheduler: dispatcher.scheduler.wake()
            case .limitsChanged: limitsChanged()
            case .gate(let command):
                perform(dispatcher.gate.handle(command, replica.table, at: now))
            case .closeRank(let rank, let isFirst):
                dispatcher.gate.close(rank: rank, isFirst: isFirst, dispatcher.ring, at: now)
            case .serve(let id, let request): serve(.schedule(request), id)
            case .continueUpdate(let id): perform(dispatcher.continueUpdate(id, admission))
            case .reconsider(let task): reconsider(task)
            }
        }
    }

    /// Re-evaluates a task in every component that acts on it, after any change.
    mutating func reconsider(_ task: TaskID) {
        let record = table.record(task)
        perform(dispatcher.track(task, record, replica.table, membership, at: now))
        guard let record, record.kind.runs else { return }
        if let token = record.latestAttempt?.token {
            let claim = ContainerID(task: task, token: token)
            if record.isCancelRequested || dispatcher.arrays.isCanceled(record) {
                supervisor(.end(claim, because: .canceled))
            }
            // Dequeue a task that this node holds, even if a duplicate daemon reported it as lost.
            if executor.supervisor.answersFor(claim) {
                dispatcher.scheduler.withdraw(task)
                updateClaim(on: task)
                return record.spec.isSupervisedJob ? reviewRequeues() : ()
            }
            if let row = executor.lease.lostAttempt(of: record) {
                return table(.writeAttempt(task, row))
            }
        }
        guard record.kind.isQueued,
            dispatcher.offer(
                record, replica.table, membership, scheduleContext(at: now), using: &random)
        else { return }
        dispatcher.yieldToData(
            of: record.resumingSpec, [task], for: task, since: now, replica.table, membership,
            content, at: now
        )
    }

    /// Applies a task's updates to the claim that this node holds on it, if any.
    mutating func updateClaim(on task: TaskID) {
        guard let record = table.record(task), record.updates != nil else { return }
        let keepers = RoomKeepers(
            holders: dispatcher.scheduler.holders, table: table, membership: membership,
            now: wallTime)
        let favored = dispatcher.scheduler.keptRoom.map { dispatcher.arrays.owner(of: $0.task) }
        perform(dispatcher.updates.review(record, executor.supervisor, keepers, keptFor: favored))
    }

    /// Whether a task waits that this node could run, or the node takes no more tasks.
    var roomIsWanted: Bool {
        dispatcher.scheduler.stealer.candidateCount > 0 || !lifecycle.takesWork
    }

    mutating func reviewRequeues() {
        perform(executor.requeues.review(executor.supervisor, roomIsWanted: roomIsWanted))
    }

    mutating func reconsiderOpenTasks() { perform(dispatcher.reconsiderOpenTasks(replica.table)) }

    /// Lets each changed array offer chunks, fold results, and close if it has ended.
    mutating func advanceArrays() {
        for _ in 0..<TaskArrays.stepsMax {
            let actions = dispatcher.arrays.step(
                replica.table, dispatcher.scheduler, membership, lock, clock.wall, at: now)
            guard let actions else { return }
            perform(actions)
        }
    }

    /// Asks the lock for claims on the queued tasks whose stealing delay has elapsed.
    mutating func claimTasks() {
        let mayAsk =
            lifecycle.phase == .active && executor.lease.allowsClaims && lock.mayAcquire
            && lock.holdsLease(at: now) && !dispatcher.pausesClaims
        dispatcher.scheduler.limit(to: dispatcher.ledger.allowances)
        if dispatcher.needsPlan {
            dispatcher.planRanks(
                replica.table, membership, content, executor.supervisor, clock.wall, at: now)
        }
        guard
            var round = dispatcher.scheduler.beginRound(
                mayAsk: mayAsk, mayClaim: lifecycle.takesWork, executor.supervisor,
                dispatcher.arrays, replica.table, membership, clock.wall,
                at: now)
        else { return }
        while let close = dispatcher.scheduler.advance(
            &round, dispatcher.arrays, replica.table, membership, content,
            executor.supervisor.devices, at: now)
        { lock(close) }
        round.forbidOverlaps(replica.table)
        perform(round.request)
    }

    @inline(never) mutating func advanceRanks() {
        for _ in 0..<TaskRanks.stepsMax where dispatcher.ranks.hasWork {
            let actions = dispatcher.stepRanks(
                replica.table, membership, executor.supervisor,
                isLeaseHeld: lock.holdsLease(at: now), at: now)
            perform(actions)
        }
    }

    func scheduleContext(at now: Instant) -> ScheduleContext {
        ScheduleContext(
            clock, dispatcher.ring, content.data.catalog, isActive: lifecycle.phase == .active,
            mutation: configuration.mutation, at: now)
    }

    private mutating func limitsChanged() {
        dispatcher.adoptLimits(replica.table)
        dispatcher.scheduler.wake()
        guard isRunning else { return }
        // Requeue the tasks of lost nodes, since new limits may put them in another queue.
        for task in dispatcher.scheduler.holders.nodes.flatMap(dispatcher.scheduler.holders.tasks)
        where dispatcher.scheduler.stealer.knows(task) { reconsider(task) }
    }

    var clockPanel: ClockPanel {
        ClockPanel(
            of: id, reachable: content.peers, voters: lock.voters,
            hasOtherMembers: !membership.isLastMember)
    }

    mutating func checkClocks() {
        var panel = clockPanel
        panel.awaitsPeers =
            now - lifecycle.started < ClockReadings.lifetime && membership.otherMemberCount > 1
        let own = wallTime
        perform(clock.agreement.step(panel, own: own, at: now))
        for user in ClockUser.allCases {
            guard let time = clock.agreement.takeRungAlarm(of: user, own: own, at: now) else {
                continue
            }
            perform(alarmRang(user, reached: time))
        }
    }

    private mutating func alarmRang(_ user: ClockUser, reached: WallTime) -> [Scheduling.Action] {
        switch user {
        case .delays: dispatcher.gate.timeReached(reached, replica.table)
        case .schedules: dispatcher.schedules.alarmRang(reached: reached)
        }
    }
}

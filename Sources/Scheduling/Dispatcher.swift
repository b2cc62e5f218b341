package import Content
package import Execution
package import Gossip
package import Model
package import Table

/// The part of `NodeConfiguration` that scheduling reads.
package protocol SchedulingSettings: ExecutionSettings {
    var policy: StealPolicy { get }
    var preemption: PreemptionTiming { get }
    var ackWait: Duration { get }
}

/// Routes a task between the components that accept it, hold it back, and claim it.
package struct Dispatcher: Sendable {
    /// Which task to claim, and when.
    package var scheduler: Scheduler
    /// Which tasks wait for parents or for their start time.
    package var gate: StartGate
    /// The submitters' limits.
    package var limits: LimitReplica
    /// Each submitter's usage that counts against the limits.
    package var ledger: LimitLedger
    /// Submissions and cancels whose replies wait for disk writes.
    package var writes: PendingWrites
    var bulkCancels = BulkCancels()
    var bulkUpdates: BulkUpdates
    /// The tasks that wait for their turn, for reports.
    package private(set) var waiting = WaitingIndex()
    /// Applies tasks' updates to this node's claims.
    package var updates: ClaimUpdates
    /// Which chunks may start, and when an array has ended.
    package var arrays: TaskArrays
    /// Decides when to report the table's collected tasks to the lock.
    package var sweep = CollectionSweep()
    /// Restores the rows of closed chunks that a disk has lost.
    package var rowless = RowlessChunks()
    /// Decides which scheduled runs are due.
    package var schedules: Schedules
    /// Gathers, starts and stops the ranks of multi-node tasks.
    package var ranks: TaskRanks
    /// Which tasks wait for the nodes that have their data.
    package private(set) var dataWaits: DataWaits
    private var followUps: FollowUps
    let mutation: NodeMutation?
    private let blindDataDelayMax: Duration

    /// Starts from the table and the limits on disk.
    package init(
        _ configuration: some SchedulingSettings, _ table: TaskTable, restored: DurableImage,
        seed: UInt64, at now: Instant
    ) {
        let node = table.node
        scheduler = Scheduler(node: node, configuration: configuration, restored: table.records)
        gate = StartGate(node: node, configuration)
        limits = LimitReplica(node: node, restored: restored, seed: seed)
        ledger = LimitLedger(node: node, configuration, restored: table.records)
        writes = PendingWrites(ackWait: configuration.ackWait)
        bulkUpdates = BulkUpdates(mutation: configuration.mutation)
        updates = ClaimUpdates(mutation: configuration.mutation)
        arrays = TaskArrays(node: node, configuration, table, at: now)
        schedules = Schedules(table, at: now)
        ranks = TaskRanks(configuration)
        dataWaits = DataWaits(policy: configuration.policy, mutation: configuration.mutation)
        followUps = FollowUps(table.configuration)
        mutation = configuration.mutation
        blindDataDelayMax = configuration.policy.blindDataDelayMax
    }

    /// The earliest time at which a component needs a step without an event.
    package var nextDeadline: Instant? {
        var next = limits.nextDeadline
        next.bringForward(to: scheduler.nextDeadline)
        next.bringForward(to: arrays.nextDeadline)
        next.bringForward(to: schedules.nextDeadline)
        next.bringForward(to: ranks.nextDeadline)
        next.bringForward(to: dataWaits.nextReview)
        next.bringForward(to: followUps.nextDeadline(gate))
        return next
    }

    /// This node's position among the nodes that compete for tasks.
    package var ring: CandidateRing { scheduler.stealer.ring }

    /// Whether this node would claim a task, or a chunk of an array, if it had room.
    package func wouldClaim(_ record: TaskRecord) -> Bool {
        record.state == .queued && !record.isCancelRequested
            && (scheduler.stealer.knows(record.id) || !arrays.offeredChunks(of: record.id).isEmpty)
    }

    /// Handles an expired timer, unless it is obsolete.
    package mutating func expired(_ timer: SchedulingTimer, _ table: TaskTable, at now: Instant)
        -> [Action]
    {
        switch timer {
        case .ackWaitEnded(let task): writes.ackWaitEnded(task, at: now)
        case .bulkCancel(let number): bulkCancels.advance(number, table, at: now)
        case .bulkUpdate(let request): [.continueUpdate(request)]
        case .gate(let timer): gate.expired(timer, table, ring, at: now)
        case .schedules(let timer): schedules.expired(timer, table, at: now)
        case .limits(let task): ledger.expired(task, at: now)
        }
    }

    /// Wakes the components whose deadline has passed, except `limits` and `dataWaits`.
    package mutating func deadlineReached(at now: Instant) {
        if scheduler.nextDeadline ?? .distantFuture <= now { scheduler.wake() }
        if ranks.nextDeadline ?? .distantFuture <= now { ranks.wake(at: now) }
        arrays.deadlineReached(at: now)
        followUps.deadlineReached(at: now)
    }

    /// Passes the lock's steal factor to the scheduler and the ledger.
    package mutating func follow(stealFactor factor: Int) {
        guard factor != ledger.policy.factor else { return }
        ledger.policy.factor = factor
        scheduler.setStealFactor(factor)
    }

    /// Passes the replicated limits to the ledger and the scheduler.
    package mutating func adoptLimits(_ table: TaskTable) {
        ledger.adopt(limits.table, table)
        scheduler.limit(to: ledger.allowances)
    }

    // MARK: Changes that concern many tasks

    /// Whether `followUp` has work to do.
    package var hasFollowUps: Bool { followUps.isPending(gate) }

    /// Whether claims must wait, because the scheduler's queue is not up to date.
    package var pausesClaims: Bool { hasFollowUps || gate.holds.pausesClaims }

    /// Looks at this node's own tasks again at once, and at all other open ones in slices.
    package mutating func reconsiderOpenTasks(_ table: TaskTable) -> [Action] {
        followUps.reconsiderAll()
        return table.ownTasks.map { .reconsider($0.id) }
    }

    /// Looks at these tasks again: a few at once, and many with all others, in slices.
    package mutating func reconsider(_ tasks: Set<TaskID>, _ table: TaskTable) -> [Action] {
        guard tasks.count > table.configuration.sliceSize else {
            return tasks.sorted().map { .reconsider($0) }
        }
        followUps.reconsiderAll()
        return []
    }

    /// Takes the next slice of such work, if the budget allows.
    package mutating func followUp(_ table: TaskTable, at now: Instant) -> [Action] {
        followUps.step(&gate, table, scheduler.stealer.ring, at: now)
    }

    // MARK: From the table to the queue

    /// Updates dependency verdicts and limit usage after a record changed or left the table.
    package mutating func index(_ task: TaskID, _ table: TaskTable, at now: Instant) -> [Action] {
        let record = table.record(task)
        if record == nil { waiting.update(task, nil, gate) }
        scheduler.failures.observe(task, record, table, scheduler.holders, at: now)
        return scheduler.systemFiles.taskChanged(task, record)
            + scheduler.users.taskChanged(task, record)
            + ledger.taskChanged(task, record, ring, at: now)
            + gate.taskChanged(task, table, ring, at: now)
    }

    /// Passes a record to the scheduler, arrays and ranks; `nil` if it is not in the table.
    package mutating func track(
        _ task: TaskID, _ record: TaskRecord?, _ table: TaskTable, _ membership: Membership,
        at now: Instant
    ) -> [Action] {
        scheduler.trackHolder(of: task, record, at: now)
        waiting.update(task, record, gate)
        dataWaits.taskChanged(task, record)
        let passed = scheduler.volumes.observe(task, record, on: table.node, at: now)
        trackWait(of: task, record)
        guard let record else {
            arrays.setAside(task, at: now)
            return []
        }
        guard record.kind.hasState else { return [] }
        dataWaits.observe(record, at: now)
        if !record.kind.runs {
            arrays.review(
                task, gate.verdict(of: record), isHeldBack: gate.holdsBack(record),
                isEligible: scheduler.mayClaim(record, membership), at: now)
        }
        return ranks.changed(record, table, at: now)
            + (passed.flatMap { $0 == task ? nil : [.reconsider($0)] } ?? [])
    }

    /// Offers a task for stealing, or withdraws it; returns whether it is a new candidate to run.
    package mutating func offer(
        _ record: TaskRecord, _ table: TaskTable, _ membership: Membership,
        _ context: ScheduleContext, using random: inout SeededGenerator
    ) -> Bool {
        let verdict = schedules.verdict(of: record, table, context)
        // If a run is newly blocked (clocks disagree, say), let its schedule set an alarm.
        if verdict.obstacle != nil, schedules.obstacle(to: record) == nil {
            schedules.changed(record.id, table)
        }
        guard arrays.admits(record), gate.mayOffer(record), verdict.obstacle == nil else {
            scheduler.withdraw(record.id)
            if record.needsPlan, !record.isGathering { scheduler.set(record.id, waiting: nil) }
            return false
        }
        return scheduler.review(
            record, isSkipped: verdict.isSkip, membership, at: context.now, using: &random)
    }

    /// Delays claims of `tasks`, counting from `start`, if this node lacks the data of `spec`.
    ///
    /// `owner` is the task itself, or the array if `tasks` are chunks.
    package mutating func yieldToData(
        of spec: TaskSpec, _ tasks: [TaskID], for owner: TaskID, since start: Instant,
        _ table: TaskTable,
        _ membership: Membership, _ content: ContentService, at now: Instant
    ) {
        // Until the stored trees have been listed, every tree looks missing.
        guard spec.files != nil || spec.entries != nil || spec.rootfs.imageName != nil,
            content.trees.hasInventory, !mutation.isOn(.ignoresMissingData)
        else { return }
        let data = DataDelay(
            for: spec, parentOutputs: ParentOutputs.ofSingleTasks(for: spec, table),
            trees: content.trees.stored, imageBytes: content.images.missingBytes(of: spec.rootfs))
        let attempt = table.record(owner)?.latestAttempt?.token
        if let tree = spec.dataTrees.first(where: content.trees.lacksRoom),
            Eligibility.anyPeerMayRun(spec, membership)
        {
            dataWaits.begin(owner, spec, after: attempt, lackingRoomFor: tree, at: now)
        }
        var end = start + data.length(atMost: blindDataDelayMax)
        if dataWaits.holdsBack(owner) { end = max(end, now + DataWaits.renewal) }
        guard end > now, Eligibility.anyPeerMayRun(spec, membership) else { return }
        dataWaits.begin(owner, spec, after: attempt, data, at: now)
        for task in tasks { scheduler.handle(.yielded(task, until: end), at: now) }
    }

    /// Extends this node's delay for each task that will probably start soon enough on a node that
    /// has its data.
    package mutating func reviewDataWaits(
        _ table: TaskTable, _ membership: Membership, _ content: ContentService, wall: WallTime,
        at now: Instant
    ) {
        let held = dataWaits.review(
            scheduler.holders, arrays, content, table, membership, wall: wall, at: now)
        for task in held.flatMap({ [$0] + arrays.offeredChunks(of: $0).sorted() }) {
            scheduler.handle(.yielded(task, until: now + DataWaits.renewal), at: now)
        }
    }

    // MARK: From the lock to a container

    /// The lock granted a claim; `isCurrent` if this node still takes work under `session`.
    package mutating func granted(
        _ claim: ContainerID, _ session: SessionID, _ count: AttemptCount, isCurrent: Bool,
        _ table: TaskTable, _ membership: Membership, _ supervisor: ContainerSupervisor,
        _ context: ScheduleContext
    ) -> [Action] {
        let now = context.now
        let record = arrays.granted(claim.task, table, at: now)
        schedules.changed(claim.task, table)
        let run = schedules.use(ofClaimOn: record, count, table, context)
        let failure = run.outcome ?? record.flatMap { arrays.failure(of: $0, table, at: now) }
        let isUsable = isCurrent && gate.mayUseGrant(for: record) && run.isUsable
        let actions = scheduler.granted(
            claim, session, count, record, membership, isUsable: isUsable, failure: failure,
            supervisor, table, wall: context.wall, at: now
        ).map { schedules.addingDueTime(to: $0, table) }
        let limit = record.flatMap {
            isUsable ? limits.table.update(forRun: $0, at: context.wall) : nil
        }
        return scheduler.timeGrant(of: claim, at: now) + actions
            + (limit.map { [.table(.update([(claim.task, $0)]))] } ?? [])
    }
}

import Gossip
import Lock
package import Model

/// One node's whole behaviour, as a value: events come in with their time, and effects go out.
///
/// The same events always give the same effects. The daemon's driver and the simulator are the two
/// interpreters. `Node` only routes; the rules are in two kinds of parts:
///
/// - Four replicated protocols (`membership`, `replica`, `lock`, `images`) take events and give
///   effects. `Routing/` has a switch for each that says whom an effect concerns.
/// - Local components (`scheduler`, `supervisor`, …) own their state, get what they read as
///   parameters, and return a list of `Action`s.
///
/// A task's way through them:
///
///     client ─submit─▶ writes ─▶ table ─changed─▶ scheduler ─acquire─▶ lock ─granted─▶ supervisor
///     container ─exited─▶ supervisor ─▶ store (outputs), table (row), trees (copy), lock (close)
///     lock ─closed─▶ table (outcome)
package struct Node: Sendable {
    /// What its operator set, with the devices that it has now.
    package internal(set) var configuration: NodeConfiguration

    // The replicated protocols.
    var membership: Membership
    var replica: TableReplica
    var lock: LockNode
    var images: ImageReplica

    // The local components.
    var scheduler: Scheduler
    var arrays: TaskArrays
    var sweep = CollectionSweep()
    var schedules: Schedules
    var ranks: TaskRanks
    var gate: StartGate
    var supervisor: ContainerSupervisor
    var checkpoints: CheckpointTaker
    var inquiries: CheckpointInquiries
    var rounds: CheckpointRounds
    var parts: PartReader
    var lease: LeaseKeeper
    var writes: PendingWrites
    var bulkCancels = BulkCancels()
    var queries: TaskQueries
    var logs: LogService
    var trees: TreeService
    var snapshots: Snapshots
    var features: FeatureGate
    var limits: LimitReplica
    var limitLedger: LimitLedger
    var lifecycle: Lifecycle
    var admin: ClusterAdmin
    var warnings: OperatorWarnings
    var troubleWatch = TroubleWatch()

    // What the parts share, and what connects them.
    var clock: NodeClock
    var random: SeededGenerator
    var queryCounter: QueryCounter
    var tickets = DiskTickets()
    var effects = EffectQueue()
    var feed = MembershipFeed()

    /// What components read of the task table; lent, since a copy would retain each of its parts.
    var table: TaskTable { _read { yield replica.table } }

    /// Restores a node from its disk, or makes a new one.
    ///
    /// - Throws: `Refusal` when disk and origin contradict each other (`conflict`), or the disk's
    ///   records can't be read (`storage`); nothing was changed.
    package init(
        boot: NodeBoot, configuration: NodeConfiguration, origin: NodeOrigin, at now: Instant
    ) throws(Refusal) {
        var random = SeededGenerator(seed: boot.seed)
        self.configuration = configuration
        membership = try .boot(boot, configuration, origin, seed: random.next(), at: now)
        let id = membership.id
        replica = TableReplica(
            node: id, bootID: boot.bootID, restored: boot.image,
            configuration: TableConfiguration(of: configuration), seed: random.next(), at: now)
        let table = replica.table
        let isCopy = LockNode.isCopyWithoutVote(
            boot.image, of: id, on: boot.machine, mutation: configuration.lock.mutation)
        do {
            lock = try LockNode(
                id: id, bootID: boot.bootID, machine: boot.machine, machineBoot: boot.machineBoot,
                configuration: configuration.lock, restored: boot.image,
                isFounder: origin.isFounding, hasLostLog: boot.hasLostLock || isCopy,
                isNewborn: boot.isKeyNew, seed: random.next(), at: now)
        } catch {
            throw Refusal(.storage, "the lock's rows on disk can't be read (\(error))")
        }
        images = ImageReplica(node: id, restored: boot.image, seed: random.next(), at: now)
        scheduler = Scheduler(node: id, configuration: configuration, restored: table.records)
        arrays = TaskArrays(node: id, configuration, table, at: now)
        schedules = Schedules(configuration, table, at: now)
        ranks = TaskRanks(configuration)
        gate = StartGate(node: id, configuration)
        supervisor = ContainerSupervisor(inheriting: boot.containers, configuration)
        lease = LeaseKeeper(
            node: id, mayRunElsewhere: LockNode.isElsewhere(boot.image, boot.machine))
        writes = PendingWrites(ackWait: configuration.ackWait)
        queries = TaskQueries(node: id)
        logs = LogService(node: id, copyCount: configuration.logCopies, table, at: now)
        lifecycle = Lifecycle(configuration, restored: boot.image, origin: origin, at: now)
        admin = ClusterAdmin(nodeName: configuration.name)
        warnings = OperatorWarnings(node: id, configuration: configuration, isCopy: isCopy)
        clock = NodeClock(boot.wallTime, configuration, at: now)
        queryCounter = QueryCounter(using: &random)
        trees = TreeService(node: id, configuration, table, counter: queryCounter)
        let timing = BlobTiming(profile: configuration.profile)
        snapshots = Snapshots(node: id, timing: timing)
        checkpoints = CheckpointTaker(timing: timing, mutation: configuration.mutation)
        inquiries = CheckpointInquiries(timing: timing)
        rounds = CheckpointRounds(counter: queryCounter, mutation: configuration.mutation)
        parts = PartReader(node: id)
        features = FeatureGate(level: configuration.features, restored: boot.image)
        limits = LimitReplica(node: id, restored: boot.image, seed: boot.seed)
        limitLedger = LimitLedger(node: id, configuration)
        self.random = random
        adoptLimits()
    }

    /// Takes in one event; hands every effect to `emit`, in the order in which to perform them.
    package mutating func handle(_ event: NodeEvent, at now: Instant, emit: (NodeEffect) -> Void) {
        startIfReady(at: now, emit: emit)
        route(event, at: now, emit: emit)
        startIfReady(at: now, emit: emit)
        if arrays.hasWork, !isSuspended { advanceArrays(at: now, emit: emit) }
        if schedules.hasWork, !isSuspended {
            perform(schedules.step(table, scheduleContext(at: now)), at: now, emit: emit)
        }
        if ranks.hasWork, !isSuspended { advanceRanks(at: now, emit: emit) }
        if scheduler.stealer.isPassNeeded {
            claimTasks(at: now, emit: emit)
            perform(scheduler.announceRoom(arrays, membership, at: now), at: now, emit: emit)
        }
        if gate.hasCloses, !isSuspended {
            let closes = gate.dueCloses(lock, table, membership, arrays, features, at: now)
            perform(closes, at: now, emit: emit)
        }
        // Claims end in many ways; only here are all of them accounted for.
        if lifecycle.isHandingOver { continueLeaving(at: now, emit: emit) }
        if lifecycle.drain.hasWork, !isSuspended { continueDraining(at: now, emit: emit) }
    }

    /// When the node next wants `.deadlineReached`, if ever.
    package var nextDeadline: Instant? {
        var next = membership.nextDeadline
        guard !isSuspended else { return next }
        next.bringForward(to: replica.nextDeadline)
        next.bringForward(to: lock.nextDeadline)
        next.bringForward(to: images.nextDeadline)
        next.bringForward(to: limits.nextDeadline)
        next.bringForward(to: clock.nextDeadline)
        next.bringForward(to: scheduler.nextDeadline)
        next.bringForward(to: arrays.nextDeadline)
        next.bringForward(to: schedules.nextDeadline)
        next.bringForward(to: ranks.nextDeadline)
        return next
    }

    /// Sets the addresses that a restarted member contacts while other members are missing.
    package mutating func useSeeds(_ addresses: [PeerAddress]) { membership.useSeeds(addresses) }

    // MARK: Events

    private mutating func route(_ event: NodeEvent, at now: Instant, emit: (NodeEffect) -> Void) {
        switch event {
        case .received(let bytes, let source, let channel):
            gossip(.received(bytes, from: source, via: channel), at: now, emit: emit)
        case .streamEnded(let member):
            gossip(.streamEnded(member), at: now, emit: emit)
        case .persisted(let ticket):
            persisted(ticket, at: now, emit: emit)
        case .persistFailed(let ticket, let reason):
            persistFailed(ticket, reason: reason, at: now, emit: emit)
        case .container(let id, let event):
            container(id, event, at: now, emit: emit)
        case .guardConfirmed(let limit): lock(.guardConfirmed(limit), at: now, emit: emit)
        case .request(let id, let request):
            serve(request, id, at: now, emit: emit)
        case .image(let event):
            images(.store(event), at: now, emit: emit)
        case .blobs(let event):
            blobs(event, at: now, emit: emit)
        case .measured(let id, let sample):
            perform(queries.measured(id, sample), at: now, emit: emit)
        case .called(let id, let answer):
            perform(queries.executed(id, answer), at: now, emit: emit)
        case .logRead(let id, let chunk):
            let actions = logs.readLocally(id, chunk, table, membership, &queryCounter, at: now)
            perform(actions, at: now, emit: emit)
        case .wallClock(let time):
            clock.set(time, at: now)
            gossip(.wallClock(time), at: now, emit: emit)
        case .timeZone(let name, let rules):
            perform(schedules.loaded(name, rules, at: now), at: now, emit: emit)
        case .systemFilesChecked(let missing): systemFilesChecked(missing, at: now, emit: emit)
        case .portFound(let id, let port): ranks.found(port: port, for: id, at: now)
        case .pressure(let pressure): scheduler.pressureReported(pressure)
        case .housekeeping: keepHouse(at: now, emit: emit)
        case .containersMeasured(let uses):
            queries.use.measured(uses, at: now)
            queries.history.record(uses, at: clock.wall.time(at: now))
            guard !configuration.mutation.isOn(.ignoresMeasuredUse) else { break }
            scheduler.overuseMeasured(supervisor.overuse(in: uses))
        case .devicesChanged(let offer): devicesChanged(offer, at: now, emit: emit)
        case .deadlineReached:
            deadlineReached(at: now, emit: emit)
        }
    }

    /// Whether only membership runs: an earlier process may still be alive, or the node has halted.
    private var isSuspended: Bool { membership.isProving || lifecycle.phase == .halted }

    private mutating func deadlineReached(at now: Instant, emit: (NodeEffect) -> Void) {
        func isDue(_ deadline: Instant?) -> Bool { deadline.map { $0 <= now } ?? false }
        if isDue(membership.nextDeadline) { gossip(.deadlineReached, at: now, emit: emit) }
        guard !isSuspended else { return }
        if isDue(replica.nextDeadline) { table(.deadlineReached, at: now, emit: emit) }
        if isDue(lock.nextDeadline) { lock(.deadlineReached, at: now, emit: emit) }
        if isDue(images.nextDeadline) { images(.deadlineReached, at: now, emit: emit) }
        if isDue(limits.nextDeadline) { perform(limits.offer(at: now), at: now, emit: emit) }
        while let timer = clock.popExpired(at: now) {
            perform(expired(timer, at: now), at: now, emit: emit)
        }
        if isDue(clock.agreement.nextStep) { checkClocks(at: now, emit: emit) }
        if isDue(scheduler.nextDeadline) { scheduler.wake() }
        if isDue(ranks.nextDeadline) { ranks.wake(at: now) }
        arrays.deadlineReached(at: now)
    }

    private mutating func keepHouse(at now: Instant, emit: (NodeEffect) -> Void) {
        tickets.watch(at: now)
        // Nothing is measured while nothing runs.
        if supervisor.claims(where: { $0.phase == .running }).isEmpty {
            queries.history.record([], at: clock.wall.time(at: now))
        }
        perform(scheduler.systemFiles.recheck(), at: now, emit: emit)
        perform(limits.retryWrites(at: now), at: now, emit: emit)
        announceTroubles(at: now, emit: emit)
        if sweep.isDue(table, lock, at: now) { reportCollected(at: now, emit: emit) }
        let lost = ReleasedClaims.markLost(scheduler.holders, table, membership, lock)
        perform(lost, at: now, emit: emit)
        perform(ranks.keepHouse(table, at: now), at: now, emit: emit)
        perform(keepCheckpointHouse(), at: now, emit: emit)
        sendFutureMessages(at: now, emit: emit)
    }

    private mutating func expired(_ timer: NodeTimer, at now: Instant) -> [Action] {
        switch timer {
        case .supervisor(let timer):
            supervisor.expired(timer, executionContext(at: now), table, membership)
        case .ackWaitEnded(let task): writes.ackWaitEnded(task, at: now)
        case .bulkCancel(let number): bulkCancels.advance(number, table, at: now)
        case .gate(let timer): gate.expired(timer, table, scheduler.stealer.ring, at: now)
        case .schedules(let timer): schedules.expired(timer, table, at: now)
        case .queries(let timer): queries.expired(timer, membership)
        case .logs(let timer): logs.expired(timer, table, membership, &queryCounter, at: now)
        case .trees(let timer): trees.expired(timer, at: now)
        case .snapshot(let id): snapshots.expired(id, membership, at: now)
        case .checkpoints(let timer):
            checkpoints.expired(timer, checkpointContext(of: timer.attempt, at: now))
        case .checkpointInquiry(let number): inquiries.poll(number, at: now)
        case .checkpointRound(let id, let round): rounds.poll(id, round: round, roundContext(now))
        case .limits(let task): limitLedger.expired(task, at: now)
        case .lifecycle(let timer): lifecycle.expired(timer, replica, lock, membership)
        case .admin(let timer): admin.expired(timer, membership, lock, at: now)
        }
    }

    // MARK: Disk

    private mutating func persisted(
        _ ticket: PersistTicket, at now: Instant, emit: (NodeEffect) -> Void
    ) {
        switch tickets.redeem(ticket) {
        case .table(let ticket): table(.persisted(ticket), at: now, emit: emit)
        case .lock(let ticket): lock(.persisted(ticket), at: now, emit: emit)
        case .images(let ticket): images(.persisted(ticket, isDone: true), at: now, emit: emit)
        case .limits(let ticket):
            perform(limits.persisted(ticket, failure: nil), at: now, emit: emit)
        case .key(let key): emit(.keepKey(key))
        case .drain: perform(lifecycle.drain.store.written(failure: nil), at: now, emit: emit)
        case .client(let request, let reply): emit(.reply(request, reply))
        case .membership(let request?): emit(.reply(request, .joined))
        case .membership(nil), nil: break
        }
    }

    private mutating func persistFailed(
        _ ticket: PersistTicket, reason: String, at now: Instant, emit: (NodeEffect) -> Void
    ) {
        perform(warnings.writeFailed(reason, at: now), at: now, emit: emit)
        switch tickets.redeem(ticket) {
        case .table(let ticket):
            table(.persistFailed(ticket), at: now, emit: emit)
            perform(supervisor.freeDiskSpace(), at: now, emit: emit)
        case .lock(let ticket): lock(.persistFailed(ticket), at: now, emit: emit)
        case .images(let ticket): images(.persisted(ticket, isDone: false), at: now, emit: emit)
        case .limits(let ticket):
            perform(limits.persisted(ticket, failure: reason), at: now, emit: emit)
        case .key(let key): perform(KeyRotation.saveFailed(key, at: now), at: now, emit: emit)
        case .drain: perform(lifecycle.drain.store.written(failure: reason), at: now, emit: emit)
        case .client(let request, _): emit(.reply(request, .refused(.writeFailed(reason))))
        case .membership(let request):
            membership.stop()
            perform(lifecycle.membershipNotSaved(reason, for: request), at: now, emit: emit)
        case nil: break
        }
    }

    // MARK: Before and after each event

    /// Starts the node once no earlier process can be alive: adopts containers, asks for a session.
    private mutating func startIfReady(at now: Instant, emit: (NodeEffect) -> Void) {
        guard lifecycle.phase == .starting, !membership.isProving else { return }
        let isBootstrapping = lifecycle.start()
        guard membership.isMember else { return }
        if isBootstrapping {
            let rows = membership.foundingRows + lock.foundingRows + lock.takeMachineMark()
            emit(.persist(rows, tickets.issue(for: .membership(nil))))
        }
        if table.damagedRows > 0 { emit(.observe(.damagedRows(table.damagedRows))) }
        // Before any task is offered, since its delay depends on this node's rank among the peers;
        // and before any row is written, since it is pushed to them.
        let peers = membership.reachablePeers
        scheduler.peersChanged(peers)
        table(.peers(peers), at: now, emit: emit)
        shareFeatures(peers, at: now, emit: emit)
        perform(gate.start(table, scheduler.stealer.ring, at: now), at: now, emit: emit)
        for container in supervisor.beginAdoption() {
            let actions = supervisor.adopt(container, executionContext(at: now), table, membership)
            perform(actions, at: now, emit: emit)
        }
        perform(supervisor.resumeCopies(executionContext(at: now), table), at: now, emit: emit)
        supervisor.endAdoption()
        perform(lease.armGuardIfSafe(supervisor), at: now, emit: emit)
        reconsiderOpenTasks(at: now, emit: emit)
        perform(warnings.started(membership), at: now, emit: emit)
        gossip(.voters(lock.voters), at: now, emit: emit)
        // The lock's log has any change that a crash kept out of the key ring.
        for change in lock.amendments { gossip(.amend(change), at: now, emit: emit) }
        shareMembers(at: now, emit: emit)
        requireSession(at: now, emit: emit)
    }

    /// Lets the arrays that have changed offer chunks, fold results and close what has ended.
    private mutating func advanceArrays(at now: Instant, emit: (NodeEffect) -> Void) {
        for _ in 0..<TaskArrays.stepsMax {
            let actions = arrays.step(
                table, scheduler, membership, lock, features, clock.wall, at: now)
            guard let actions else { return }
            perform(actions, at: now, emit: emit)
        }
    }

    /// Asks the lock for the tasks whose wait is over.
    private mutating func claimTasks(at now: Instant, emit: (NodeEffect) -> Void) {
        let mayAsk =
            lifecycle.phase == .active && lease.allowsClaims && lock.mayAcquire
            && lock.holdsLease(at: now) && !gate.holds.pausesClaims
        scheduler.limit(to: limitLedger.allowances)
        guard
            var round = scheduler.beginRound(
                mayAsk: mayAsk, mayClaim: lifecycle.takesWork, supervisor, arrays, gatherings,
                table,
                membership, clock.wall, at: now)
        else { return }
        while let close = scheduler.advance(&round, arrays, table, membership, localInputs, at: now)
        {
            lock(close, at: now, emit: emit)
        }
        perform(round.request, at: now, emit: emit)
    }

    private mutating func continueDraining(at now: Instant, emit: (NodeEffect) -> Void) {
        let context = Drain.Context(
            supervisor: supervisor, lock: lock, replica: replica, trees: trees,
            membership: membership,
            hasSession: !lease.needsSession && lock.mayAcquire && lock.holdsLease(at: now),
            isClaiming: scheduler.stealer.isAsking, wall: clock.wall.time(at: now), now: now)
        perform(lifecycle.continueDraining(context), at: now, emit: emit)
    }

    /// Takes the next steps of leaving, once neither this node nor the lock knows of a claim.
    private mutating func continueLeaving(at now: Instant, emit: (NodeEffect) -> Void) {
        guard supervisor.isEmpty, !scheduler.stealer.isAsking, !lock.hasClaims else { return }
        perform(trees.startHandover(at: now), at: now, emit: emit)
        guard trees.repair.isHandoverOver else { return }
        perform(lifecycle.startHandover(replica, trees, membership, at: now), at: now, emit: emit)
        perform(lifecycle.finishHandover(replica, membership, at: now), at: now, emit: emit)
    }
}

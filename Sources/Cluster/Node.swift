import Gossip
import Lock
package import Model

/// One node's whole behaviour, as a value: events come in with their time, and effects go out.
///
/// The same events always give the same effects. The daemon's driver and the simulator are the two
/// interpreters. `Node` only routes: it gives each event to the target that has the rules for it, and
/// passes on what that asks for. The replicated protocols (membership, table, lock and images) give
/// effects; all other components return their target's `Action`s.
///
/// A task's way through them:
///
///     client ─submit─▶ dispatcher ─▶ table ─changed─▶ dispatcher ─acquire─▶ lock ─granted─▶ executor
///     container ─exited─▶ executor ─▶ content (outputs), table (row), lock (close)
///     lock ─closed─▶ table (outcome)
package struct Node: Sendable {
    /// The operator's settings, with the current devices.
    package internal(set) var configuration: NodeConfiguration

    // The components that hold the rules; `Node` routes between them.
    var membership: Membership
    var lock: LockNode
    var replica: TableReplica
    var content: ContentService
    var executor: Executor
    var dispatcher: Dispatcher
    var lifecycle: Lifecycle
    var admin: ClusterAdmin
    var warnings: OperatorWarnings
    var notifier: Notifier
    var troubleWatch = TroubleWatch()
    var gpuCount: GPUCount
    var usage: UsageLedger
    var usageIndex: UsageIndex
    var usageSurvey = UsageSurvey()

    // Shared state, and the routing between components.
    var clock: NodeClock
    var timers = TimerHeap<NodeTimer>()
    var random: SeededGenerator
    var queryCounter: QueryCounter
    var tickets = DiskTickets()
    var effects = EffectQueue()
    var feed = MembershipFeed()
    /// The time of the event being handled; read-only queries take the time as a parameter instead.
    private(set) var now: Instant
    /// The last measurement of the inherited containers, until they are adopted.
    private var inheritedUses: [MeasuredUse] = []
    private var outbox: [NodeEffect] = []

    var wallTime: WallTime { clock.wall.time(at: now) }

    /// The task table, borrowed because a copy would retain each of its fields.
    ///
    /// Passing it to a mutating call still copies it, so hot paths use `replica.table`.
    var table: TaskTable { _read { yield replica.table } }

    /// Restores a node from its disk, or makes a new one.
    ///
    /// - Throws: `Refusal` if the disk contradicts `origin` (`conflict`) or is unreadable
    ///   (`storage`); nothing was changed.
    package init(
        boot: NodeBoot, configuration: NodeConfiguration, origin: NodeOrigin, at now: Instant
    ) throws(Refusal) {
        var random = SeededGenerator(seed: boot.seed)
        (self.configuration, self.now) = (configuration, now)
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
                isBootstrapNode: origin.isBootstrapping, hasLostLog: boot.hasLostLock || isCopy,
                isNewborn: boot.isKeyNew, seed: random.next(), at: now)
        } catch { throw Refusal(.storage, "the lock's rows on disk can't be read (\(error))") }
        let images = ImageReplica(node: id, restored: boot.image, seed: random.next(), at: now)
        queryCounter = QueryCounter(using: &random)
        content = ContentService(
            images, DataReplica(node: id, restored: boot.image, seed: boot.seed),
            configuration.profile, mutation: configuration.mutation, table, counter: queryCounter)
        executor = Executor(
            inheriting: boot.containers,
            mayRunElsewhere: LockNode.isElsewhere(boot.image, boot.machine), configuration, table,
            counter: queryCounter, at: now)
        dispatcher = Dispatcher(
            configuration, table, restored: boot.image, seed: boot.seed, at: now)
        lifecycle = Lifecycle(
            configuration, restored: boot.image, isBootstrapping: origin.isBootstrapping, at: now)
        admin = ClusterAdmin(nodeName: configuration.name)
        warnings = OperatorWarnings(node: id, configuration: configuration, isCopy: isCopy)
        clock = NodeClock(boot.wallTime, configuration, at: now)
        notifier = Notifier(
            node: id, restored: boot.image, mutation: configuration.mutation, seed: boot.seed,
            at: now)
        gpuCount = GPUCount(restored: boot.image)
        usage = UsageLedger(
            restored: boot.image, table, boot.containers, mutation: configuration.mutation,
            wall: boot.wallTime, at: now)
        usageIndex = UsageIndex(table)
        self.random = random
        // Only index the data sets; no tree is known to be stored yet, so no action is needed.
        _ = content.pinData(wall: wallTime, at: now)
        dispatcher.adoptLimits(replica.table)
        let ring = CandidateRing(of: id, among: membership.reachablePeers)
        perform(dispatcher.gate.start(table, ring, at: now))
    }

    /// Handles one event, and passes each effect to `emit` in the order in which to perform them.
    mutating func handle(_ event: NodeEvent, at now: Instant, emit: (NodeEffect) -> Void) {
        act(at: now, emit: emit) { $0.step(event) }
    }

    /// Sets the node's time to `now`, runs `body`, and emits the resulting effects.
    mutating func act(at now: Instant, emit: (NodeEffect) -> Void, _ body: (inout Node) -> Void) {
        self.now = now
        body(&self)
        for effect in outbox { emit(effect) }
        outbox.removeAll(keepingCapacity: true)
    }

    mutating func emit(_ effect: NodeEffect) { outbox.append(effect) }

    private mutating func step(_ event: NodeEvent) {
        startIfReady()
        route(event)
        startIfReady()
        followUp()
        if dispatcher.arrays.hasWork, !isSuspended { advanceArrays() }
        if dispatcher.schedules.hasWork, !isSuspended {
            perform(dispatcher.schedules.step(replica.table, scheduleContext(at: now)))
        }
        if dispatcher.ranks.hasWork, !isSuspended { advanceRanks() }
        followStealFactor()
        if dispatcher.scheduler.stealer.isPassNeeded {
            claimTasks()
            perform(dispatcher.scheduler.announceRoom(dispatcher.arrays, membership, at: now))
        }
        if executor.requeues.isNews(roomIsWanted: roomIsWanted) { reviewRequeues() }
        if dispatcher.gate.hasCloses(at: now), !isSuspended {
            let closes = dispatcher.gate.dueCloses(
                lock, replica.table, membership, dispatcher.arrays, at: now)
            perform(closes)
        }
        while content.folders.hasWork, isRunning, !isSuspended {
            perform(content.reviewFolders(replica.table, at: now))
        }
        if notifier.hasWork(at: now), isRunning, !isSuspended {
            perform(notifier.step(notifyContext))
        }
        // Check after every event, since any event may end the last claim of a node that is
        // leaving.
        if lifecycle.isHandingOver { continueLeaving() }
        if lifecycle.drain.hasWork, !isSuspended { continueDraining() }
    }

    /// When the driver must next send `.deadlineReached`, if ever.
    package var nextDeadline: Instant? {
        var next = membership.nextDeadline
        guard !isSuspended else { return next }
        next.bringForward(to: replica.nextDeadline)
        next.bringForward(to: lock.nextDeadline)
        next.bringForward(to: content.images.nextDeadline)
        next.bringForward(to: content.data.nextDeadline)
        next.bringForward(to: timers.next)
        next.bringForward(to: clock.agreement.nextStep)
        next.bringForward(to: dispatcher.nextDeadline)
        next.bringForward(to: usageSurvey.nextDeadline)
        if isRunning { next.bringForward(to: notifier.nextDeadline) }
        return next
    }

    /// Sets the addresses that a restarted member contacts while other members are missing.
    package mutating func useSeeds(_ addresses: [PeerAddress]) { membership.useSeeds(addresses) }

    // MARK: Events

    private mutating func route(_ event: NodeEvent) {
        switch event {
        case .received(let bytes, let source, let channel):
            gossip(.received(bytes, from: source, via: channel))
        case .streamEnded(let member): gossip(.streamEnded(member))
        case .stillConnected(let address):
            if membership.awaitBusySeed(address, at: now) { perform(.busySeed(address)) }
        case .persisted(let ticket): persisted(ticket)
        case .persistFailed(let ticket, let reason): persistFailed(ticket, reason: reason)
        case .container(let id, let event): execute(.container(id, event))
        case .guardConfirmed(let limit): lock(.guardConfirmed(limit))
        case .request(let id, let request): serve(request, id)
        case .image(let event): images(.store(event))
        case .blobs(let event): blobs(event)
        case .measured(let id, let sample): perform(executor.queries.measured(id, sample))
        case .execAnswered(let id, let answer): perform(executor.queries.executed(id, answer))
        case .logRead(let id, let chunk):
            let actions = executor.logs.readLocally(
                id, chunk, table, membership, &queryCounter, at: now)
            perform(actions)
        case .wallClock(let time):
            clock.set(time, at: now)
            gossip(.wallClock(time))
        case .timeZone(let name, let rules):
            perform(dispatcher.schedules.loaded(name, rules, at: now))
        case .systemFilesChecked(let missing):
            let (tasks, next) = dispatcher.scheduler.systemFiles.checked(missing: missing)
            perform(next + (isRunning ? dispatcher.reconsider(tasks, replica.table) : []))
        case .userChecked(let user, let mismatch): userChecked(user, mismatch)
        case .gpusCounted(let count): changeGPUCount { $0.found(count) }
        case .portFound(let id, let port): dispatcher.ranks.found(port: port, for: id, at: now)
        case .pressure(let pressure): dispatcher.scheduler.pressureReported(pressure)
        case .housekeeping: keepHouse()
        case .posted(let id, let failure): perform(notifier.posted(id, failure, notifyContext))
        case .containersMeasured(let uses):
            executor.queries.use.measured(uses, at: now)
            executor.queries.history.record(uses, at: wallTime)
            guard !configuration.mutation.isOn(.ignoresMeasuredUse) else { break }
            if lifecycle.phase == .starting { inheritedUses = uses }
            dispatcher.scheduler.measured(uses, executor.supervisor, clock.wall, at: now)
        case .devicesChanged(let offer): devicesChanged(offer)
        case .gpusRead(let readings): gpusRead(readings)
        case .faultsChanged(let faults): updateFaults(ofDriver: faults)
        case .moved(let address, let usualIP): move(to: address, usualIP: usualIP)
        case .deadlineReached: deadlineReached()
        }
    }

    /// Whether the node has read its table, and has not halted.
    var isRunning: Bool { lifecycle.phase != .starting && lifecycle.phase != .halted }

    /// Whether only gossip runs: the node has halted, or its previous daemon may still be running.
    private var isSuspended: Bool { membership.isProving || lifecycle.phase == .halted }

    /// Takes the next slice of the work on many tasks, if any waits.
    mutating func followUp() {
        guard dispatcher.hasFollowUps, !isSuspended else { return }
        perform(dispatcher.followUp(replica.table, at: now))
    }

    private mutating func deadlineReached() {
        func isDue(_ deadline: Instant?) -> Bool { deadline.map { $0 <= now } ?? false }
        if isDue(membership.nextDeadline) { gossip(.deadlineReached) }
        guard !isSuspended else { return }
        if isDue(replica.nextDeadline) { table(.deadlineReached) }
        if isDue(lock.nextDeadline) { lock(.deadlineReached) }
        if isDue(content.images.nextDeadline) { images(.deadlineReached) }
        if isDue(dispatcher.limits.nextDeadline) { perform(dispatcher.limits.offer(at: now)) }
        if isDue(content.data.nextDeadline) { perform(content.data.offer(at: now)) }
        if isDue(dispatcher.dataWaits.nextReview) {
            dispatcher.reviewDataWaits(replica.table, membership, content, wall: wallTime, at: now)
        }
        while let timer = timers.popDue(at: now) { expired(timer) }
        if isDue(clock.agreement.nextStep) { checkClocks() }
        dispatcher.deadlineReached(at: now)
        if isDue(usageSurvey.nextDeadline) { perform(usageSurvey.expire(at: now)) }
    }

    private mutating func keepHouse() {
        tickets.watch(at: now)
        // An idle node gets no measurements, so record an empty one.
        if executor.supervisor.claims(where: { $0.phase == .running }).isEmpty {
            executor.queries.history.record([], at: wallTime)
        }
        perform(dispatcher.scheduler.systemFiles.recheck())
        if isRunning, !isSuspended { checkMachine() }
        if isRunning { keepUsage() }
        perform(dispatcher.limits.retryWrites(at: now))
        for task in dispatcher.scheduler.volumes.waiting(in: table) where isRunning {
            reconsider(task)
        }
        announceTroubles()
        if dispatcher.sweep.isDue(table, lock, at: now) { reportCollected() }
        let closes = dispatcher.rowless.restore(
            table, lock, dispatcher.arrays, wall: wallTime, at: now)
        perform(closes)
        let lost = ReleasedClaims.markLost(dispatcher.scheduler.holders, table, membership, lock)
        perform(lost)
        dropPausedClaims()
        perform(dispatcher.rankContext(table, membership).holdSessions(executor.supervisor))
        perform(dispatcher.ranks.keepHouse(table, at: now))
        let returns = dispatcher.scheduler.keepHouse(
            executor.supervisor, replica.table, membership, clock.wall, at: now)
        perform(returns)
        perform(executor.keepHouse())
        reviewRequeues()
        dispatcher.updates.keepHouse(executor.supervisor)
        if isRunning { keepNotifier() }
        if isRunning { perform(content.keepHouse(replica.table, wall: wallTime, at: now)) }
        sendFutureMessages()
    }

    private mutating func expired(_ timer: NodeTimer) {
        switch timer {
        case .content(let timer): perform(content.expired(timer, membership, table, at: now))
        case .execution(let timer): execute(.expired(timer))
        case .scheduling(let timer): perform(dispatcher.expired(timer, table, at: now))
        case .admin(.lifecycle(let timer)):
            perform(lifecycle.expired(timer, replica, lock, membership))
        case .admin(.admin(let timer)): perform(admin.expired(timer, membership, lock, at: now))
        }
    }

    // MARK: Before and after each event

    /// Adopts containers and requests a session, once it is certain that this node's previous
    /// daemon has stopped.
    private mutating func startIfReady() {
        guard lifecycle.phase == .starting, !membership.isProving else { return }
        let isBootstrapping = lifecycle.start()
        guard membership.isMember else { return }
        if isBootstrapping {
            let rows = membership.bootstrapRows + lock.bootstrapRows + lock.takeMachineMark()
            emit(.persist(rows, tickets.issue(for: .admin(.membership(nil)))))
        }
        if table.damagedRows > 0 { perform(.damagedRows(table.damagedRows)) }
        // Set the peers first: stealing delays depend on them, and new rows are pushed to them.
        let peers = membership.reachablePeers
        dispatcher.scheduler.peersChanged(peers)
        table(.peers(peers))
        sharePeers(peers)
        for container in executor.supervisor.beginAdoption() {
            let actions = executor.supervisor.adopt(container, executionContext, table, membership)
            perform(actions)
        }
        perform(executor.supervisor.resumeCopies(executionContext, table))
        executor.supervisor.endAdoption()
        dispatcher.scheduler.measured(inheritedUses, executor.supervisor, clock.wall, at: now)
        perform(executor.lease.armGuardIfSafe(executor.supervisor))
        reconsiderOpenTasks()
        followUp()
        perform(dispatcher.scheduler.users.keepHouse(at: now))
        keepUsage()
        perform(warnings.started(membership))
        gossip(.voters(lock.voters))
        // Replay the lock's key-ring changes, in case the node crashed before saving them all.
        for change in lock.ringChanges { gossip(.changeRing(change)) }
        shareMembers()
        table(.started(sponsor: nil))
        requireSession()
    }
}

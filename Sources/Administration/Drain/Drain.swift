package import Content
package import Execution
package import Gossip
package import Lock
import Messaging
package import Model
package import Table

/// Empties this node for maintenance, while it stays a member.
///
/// The node claims nothing, and gives up the lock's leadership. Running tasks finish, or are moved
/// at the deadline if their checkpoints can be kept. The node is drained once the lock has
/// confirmed its results, and peers have its files and unfinished tasks.
package struct Drain: Sendable {
    /// The parts of the node that a drain reads.
    package struct Context {
        let supervisor: ContainerSupervisor
        let lock: LockNode
        let replica: TableReplica
        let trees: TreeService
        let membership: Membership
        /// Whether the node holds a lease on a lock session that this daemon process opened.
        let hasSession: Bool
        /// Whether a claim request awaits the lock's answer.
        let isClaiming: Bool
        let wall: WallTime
        let now: Instant

        /// Captures the node state that a drain reads.
        package init(
            supervisor: ContainerSupervisor, lock: LockNode, replica: TableReplica,
            trees: TreeService, membership: Membership, hasSession: Bool, isClaiming: Bool,
            wall: WallTime, now: Instant
        ) {
            (self.supervisor, self.lock, self.replica) = (supervisor, lock, replica)
            (self.trees, self.membership, self.hasSession) = (trees, membership, hasSession)
            (self.isClaiming, self.wall, self.now) = (isClaiming, wall, now)
        }
    }

    private enum Handover: Equatable {
        /// Copying to peers starts once the node holds no claim, and not before this time.
        case waiting(until: Instant)
        case files
        case taskTable
        case over
    }

    /// The delay before retrying to copy files that no peer accepted.
    private static let copyRetryInterval: Duration = .seconds(2)
    /// The delay between tries to transfer the lock's leadership.
    ///
    /// Each try stalls the lock, so `lateTransferInterval` applies after `transfersMax` tries.
    private static let transferInterval: Duration = .seconds(2)
    private static let lateTransferInterval: Duration = .seconds(60)
    /// How often a draining node tries to transfer the lock's leadership; after that, it finishes
    /// the drain as leader.
    private static let transfersMax = 5
    /// How long past its deadline a drain keeps retrying failed checkpoints before it is reported
    /// as stalled.
    static let saveTimeMax: Duration = .seconds(30)
    private static let saveRetryInterval: Duration = .seconds(5)

    private var metadata: NodeMetadata
    private let mutation: NodeMutation?
    /// The time that gossip needs to spread the node's drained state.
    ///
    /// Clients are told only after this delay, since a node stopped sooner would look failed.
    private let gossipTime: Duration
    /// The persisted drain state, and the commands waiting for the disk.
    package var store: DrainStore
    /// The drain in progress, if any.
    private var current: NodeDrain?
    private var deadline: Instant?
    /// When the node told its remaining tasks to stop, after the drain's deadline had passed.
    private var moveTime: Instant?
    /// The tasks that keep running past the drain's deadline, because stopping them would lose
    /// their checkpoints.
    private var unsaved: [(id: ContainerID, failure: CheckpointFailure)] = []
    private var nextSave = Instant.zero
    private var handover = Handover.waiting(until: .zero)
    private var copyRounds = 0
    private var uncopiedCount = 0
    private var transferCount = 0
    private var nextTransfer = Instant.zero
    private var gossipEnd = Instant.zero

    init(_ configuration: some AdminSettings, restored: DurableImage) {
        metadata = configuration.metadata
        mutation = configuration.mutation
        gossipTime = GossipConfiguration(profile: configuration.profile).rumourInterval * 4
        store = DrainStore(configuration, restored: restored)
    }

    /// Whether `step` may have anything to do.
    package var hasWork: Bool { current != nil || store.saved != nil || !store.isIdle }

    /// Advances the drain; call it after every event.
    ///
    /// An inactive node only answers commands.
    mutating func step(isActive: Bool, _ context: Context) -> [Action] {
        var actions = store.applyNext(wall: context.wall)
        if isActive {
            if store.saved != current { actions += follow(context) }
            if current != nil { actions += passLeadership(context) }
            if current?.isComplete == false { actions += moveTasks(context) + handOver(context) }
        }
        let askers = store.takeDone()
        guard !askers.isEmpty else { return actions }
        let report = report(context)
        return actions + askers.map { $0.answer(report) }
    }

    /// Gossips new metadata, together with the drain state.
    package mutating func advertise(_ newer: NodeMetadata, in membership: Membership) -> [Action] {
        metadata = newer
        var advertised = newer.advertising(store.saved)
        let former = membership.member(membership.id)?.metadata
        advertised.report?.troubles = former?.report?.troubles ?? 0
        return [.gossip(.updateMetadata(advertised))]
    }

    /// Stops copying files and tasks to peers; the copying restarts if the drain continues.
    mutating func interruptHandover() -> [Action] {
        defer { handover = .waiting(until: .zero) }
        return handover == .files || handover == .taskTable ? [.cancelHandover] : []
    }

    // MARK: Steps

    /// Reacts to a new, changed or removed drain state on disk.
    private mutating func follow(_ context: Context) -> [Action] {
        current = store.saved
        var actions = advertise(metadata, in: context.membership)
        (moveTime, unsaved, nextSave) = (nil, [], .zero)
        deadline = current?.deadline.map {
            context.now + min(max($0 - context.wall, .zero), DrainCommand.deadlineMax)
        }
        guard let current else {
            (copyRounds, uncopiedCount) = (0, 0)
            return actions + interruptHandover() + [.notice(.info, "this node accepts tasks again")]
        }
        if let deadline { actions.append(.timer(.lifecycle(.drain), due: deadline)) }
        // Release the tasks that have not started; another node can take them at no cost.
        let unstarted = context.supervisor.claims { $0.phase == .creating && !$0.isReadyRank }
        let text = "this node is \(current.stateName), and accepts no tasks until it is resumed"
        return actions + [.notice(.info, text)]
            + unstarted.map { .end($0, because: .withdrawn) }
    }

    private mutating func moveTasks(_ context: Context) -> [Action] {
        guard let deadline, deadline <= context.now, moveTime == nil || !unsaved.isEmpty else {
            return []
        }
        let (isFirst, waiting) = (moveTime == nil, Set(unsaved.map(\.id)))
        moveTime = moveTime ?? context.now
        var failures: [ContainerID: CheckpointFailure] = [:]
        let due = context.supervisor.claims { allocation in
            guard isFirst || waiting.contains(allocation.id), allocation.mayBeRunning,
                !isUnmovable(allocation)
            else { return false }
            failures[allocation.id] = checkpointObstacle(for: allocation, context)
            return true
        }
        unsaved = due.compactMap { id in failures[id].map { (id, $0) } }
        var actions = retrySaves(context)
        for (id, failure) in unsaved where isFirst {
            let text = "task \(id.task) is not moved, since its checkpoint would be lost"
            actions.append(.common(.notice(.warning, "\(text): \(failure.message)", task: id.task)))
        }
        let moved = due.filter { failures[$0] == nil }
        guard !moved.isEmpty else { return actions }
        let text = "the drain's deadline has passed: stopping \(counted(moved.count, "task"))"
        return actions + [.notice(.info, text)]
            + moved.map { .end($0, because: .drained) }
    }

    /// Retries the failed checkpoints that block the drain, until `saveTimeMax` after the drain's
    /// deadline.
    ///
    /// After that, only periodic checkpoints are taken.
    private mutating func retrySaves(_ context: Context) -> [Action] {
        guard !unsaved.isEmpty, nextSave <= context.now, !isStalled(at: context.now) else {
            return []
        }
        nextSave = context.now + Drain.saveRetryInterval
        return [.timer(.lifecycle(.drain), due: nextSave)]
            + unsaved.map { .takeCheckpoint($0.id) }
    }

    private mutating func handOver(_ context: Context) -> [Action] {
        let actions: [Action]
        switch handover {
        case .waiting(let start):
            guard start <= context.now, claimsStep(context) == nil,
                context.trees.hasInventory || !context.trees.hasPeers
            else { return [] }
            handover = .files
            // Copy to other draining nodes only as a last resort: a whole rack may be going down.
            let draining = context.membership.members.filter { $0.metadata.drain != nil }
            actions = [.trees(.handOver(avoiding: copyRounds == 0 ? draining.map(\.id) : []))]
        case .files:
            guard context.trees.repair.isHandoverOver else { return [] }
            actions = finishCopies(context)
        case .taskTable:
            guard context.replica.unsharedCount == 0 || !context.replica.hasPeers else { return [] }
            handover = .over
            actions = [.cancelHandover]
        case .over:
            guard claimsStep(context) == nil, !mustPassLeadership(context), !store.isWriting
            else { return [] }
            if context.membership.aliveCount > 1 { gossipEnd = context.now + gossipTime }
            return store.markComplete() + follow(context)
        }
        // Wake up again at once, since the next step may be ready.
        return actions + [.timer(.lifecycle(.drain), due: context.now + .milliseconds(1))]
    }

    /// Finishes one round of copying this node's trees to peers, then schedules another round or
    /// hands over the task table.
    ///
    /// Rounds repeat for as long as an unfinished task's files are only on this node, or a data set
    /// that the peers have not declined.
    private mutating func finishCopies(_ context: Context) -> [Action] {
        let unshared = context.membership.isLastMember ? [] : context.trees.unshared
        uncopiedCount = unshared.count
        copyRounds += 1
        let triesAgain = !unshared.isEmpty && (copyRounds == 1 || context.trees.owesCopies)
        guard triesAgain, context.trees.hasPeers else {
            handover = .taskTable
            return [.table(.handOver)]
        }
        let due = context.now + Drain.copyRetryInterval
        handover = .waiting(until: due)
        return [.cancelHandover, .timer(.lifecycle(.drain), due: due)]
    }

    private mutating func passLeadership(_ context: Context) -> [Action] {
        guard context.lock.isLeader else {
            transferCount = 0
            return []
        }
        guard nextTransfer <= context.now else { return [] }
        let isLate = transferCount >= Drain.transfersMax
        nextTransfer = context.now + (isLate ? Drain.lateTransferInterval : Drain.transferInterval)
        let successors = successors(context)
        guard !successors.isEmpty else { return [] }
        transferCount += 1
        return [.lock(.passLeadership(to: successors))]
    }

    // MARK: Queries

    /// Whether the drain must let a program keep running, because stopping it would end its task as
    /// lost; always false for a forced drain.
    private func isUnmovable(_ allocation: Allocation) -> Bool {
        guard current?.isForced != true, !mutation.isOn(.movesLastAttempts) else { return false }
        return allocation.mayBeRunning && allocation.endCause == nil
            && !allocation.survivesLoss
    }

    /// Why moving the task would lose its checkpoint; always `nil` if the drain is forced.
    private func checkpointObstacle(for allocation: Allocation, _ context: Context)
        -> CheckpointFailure?
    {
        guard current?.isForced != true, allocation.endCause == nil,
            !mutation.isOn(.movesUnsavedTasks)
        else { return nil }
        return CheckpointObstacles(table: context.replica.table, membership: context.membership)
            .obstacle(for: allocation)
    }

    private func isStalled(at now: Instant) -> Bool {
        !unsaved.isEmpty && moveTime.map { now - $0 >= Drain.saveTimeMax } == true
    }

    /// What the drain must wait for before this node is free of claims: running tasks, a lock
    /// quorum or uncommitted results; `nil` if nothing.
    private func claimsStep(_ context: Context) -> DrainReport.Step? {
        if mutation.isOn(.drainsWithoutWaiting) { return nil }
        if context.supervisor.hasLiveContainers { return .tasks }
        guard context.hasSession else { return .quorum }
        let hasClaims = !context.supervisor.isEmpty || context.isClaiming || context.lock.hasClaims
        return hasClaims ? .results : nil
    }

    /// The live voters that are not being drained themselves.
    private func successors(_ context: Context) -> [NodeID] {
        context.lock.voters.filter { voter in
            guard voter != context.membership.id, let member = context.membership.member(voter)
            else { return false }
            return member.state == .alive && member.metadata.drain == nil
        }
    }

    private func mustPassLeadership(_ context: Context) -> Bool {
        context.lock.isLeader && transferCount < Drain.transfersMax && !successors(context).isEmpty
    }

    private func report(_ context: Context) -> DrainReport {
        var report = DrainReport(drain: store.saved, uncopiedCount: uncopiedCount)
        report.runningCount = context.supervisor.claims { $0.phase != .ended }.count
        if report.drain?.isComplete == true, context.now < gossipEnd {
            report.drain?.isComplete = false
            report.step = .gossip
        }
        guard store.saved?.isComplete == false else { return report }
        report.timeLeft = deadline.map { max($0 - context.now, .zero) }
        func task(of id: ContainerID) -> TaskID {
            context.replica.table.record(id.task)?.principalID ?? id.task
        }
        let unmovable = unsaved.map(\.id) + context.supervisor.claims(where: isUnmovable)
        report.unmovable = unmovable.prefix(DrainReport.unmovableMax).map(task)
        report.unsaved = unsaved.prefix(DrainReport.unmovableMax).map {
            DrainReport.Unsaved(task: task(of: $0.id), failure: $0.failure)
        }
        report.isStalled = isStalled(at: context.now)
        switch handover {
        case .waiting, .files:
            report.step = claimsStep(context) ?? (context.trees.hasPeers ? .files : nil)
        case .taskTable: report.step = .taskTable
        case .over: report.step = claimsStep(context) ?? .leadership
        }
        return report
    }
}

extension Allocation {
    fileprivate var mayBeRunning: Bool { phase == .starting || phase == .running || isReadyRank }
}

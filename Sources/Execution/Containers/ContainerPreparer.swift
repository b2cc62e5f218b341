import Content
import Gossip
import Messaging
import Model
import Table

/// Prepares each claim, from its grant until its container exists.
///
/// A claim waits in turn for peers' checkpoint reports, for its image and trees, and for its
/// victims to end. `ContainerSupervisor` owns the allocations, and passes in one at a time.
struct ContainerPreparer: Sendable {
    /// The outcome of a preparation step.
    enum Result {
        /// The claim keeps waiting, or its container is being created.
        case goesOn([Action])
        /// The attempt ends without a container.
        case ends([Action])
    }

    private let mutation: NodeMutation?
    /// How long a task waits for inputs that cannot be fetched before it fails.
    private let inputsWait: Duration
    var devices: DevicePool
    private var waits = CreationWaits()
    private(set) var room = RoomWaits()
    var inputs = InputWaits()

    init(inheriting containers: [AdoptedContainer], _ configuration: some ExecutionSettings) {
        mutation = configuration.mutation
        inputsWait = BlobTiming(profile: configuration.profile).inputsWait
        devices = DevicePool(configuration.devices, inheriting: containers, mutation: mutation)
    }

    // MARK: Steps of one claim

    /// Starts preparing a claim that the lock has just granted.
    mutating func begin(
        _ allocation: inout Allocation, _ context: ExecutionContext, _ table: TaskTable
    ) -> Result {
        let claim = allocation.claim
        do {
            allocation.take(try ParentOutputs(for: claim.spec, table, mutation: mutation))
            let carried = try Predecessor(table: table, mutation: mutation).files(for: claim.spec)
            allocation.claim.spec.files?.carried = carried
        } catch {
            return .ends(AttemptReport(allocation, context).lacks(error).actions)
        }
        if let mount = claim.spec.data.first(where: { $0.tree == nil }) {
            let reason = "the data set \(mount.name) was removed; add it with 'client data put'"
            return .ends(AttemptReport(allocation, context).cannotRun(reason: reason).actions)
        }
        let rounds = EarlierRounds(of: claim, table, mutation: mutation)
        guard rounds?.isTooEarly != true else {
            let report = AttemptReport(allocation, context)
            return .ends(report.lacks(.unknown("its last attempt is not on its node")).actions)
        }
        rounds?.apply(to: &allocation.claim.spec)
        // A preemptor gets its devices later, once its victims have ended.
        if claim.preemptions.isEmpty, let refusal = assignDevices(to: &allocation, context) {
            return refusal
        }
        let actions =
            StageTimes.queued(allocation, table) + AttemptReport(allocation, context).row(.claimed)
        guard claim.spec.takesCheckpoints else {
            return .goesOn(actions + fetch(for: &allocation, context))
        }
        waits.hold(claim.id)
        let next: Action =
            claim.isFirstRun
            ? .supervisor(.resume(claim.id, .init())) : .checkpoints(.inquire(claim.id))
        return .goesOn(actions + [next])
    }

    /// Chooses the checkpoint after the peers' reports, and starts fetching.
    mutating func resume(
        _ allocation: inout Allocation, _ hearing: CheckpointInquiries.Hearing,
        _ context: ExecutionContext, _ table: TaskTable
    ) -> Result {
        guard waits.remove(allocation.id) else { return .goesOn([]) }
        if let record = table.record(allocation.id.task) {
            allocation.take(Resumption(for: allocation.claim, record, hearing))
        }
        return .goesOn(fetch(for: &allocation, context))
    }

    /// Handles a tree that can't be fetched, by releasing the claim so that the task is tried
    /// again.
    ///
    /// Once the task has waited for `inputsWait`, a missing checkpoint falls back to an older one,
    /// and any other missing tree fails the task.
    mutating func lacks(
        _ tree: BlobDigest, cause: String, _ allocation: inout Allocation,
        _ context: ExecutionContext, _ table: TaskTable, _ membership: Membership
    ) -> Result {
        let id = allocation.id
        let cause = MissingInputs.cause(cause, of: tree, in: allocation.spec)
        let waited = inputs.timeWaited(before: id, table, at: context.now)
        // With a roster, don't fall back to an older checkpoint: all ranks must use the same one.
        guard waited >= inputsWait, allocation.hasRoster != true else {
            return .ends(allocation.giveUp(MissingInputs.text(cause), context, table, membership))
        }
        guard var resumption = allocation.resumption, let missing = resumption.checkpoint,
            missing.tree.digest == tree
        else {
            let reason = MissingInputs.finalText(cause, after: waited)
            return .ends(AttemptReport(allocation, context).cannotRun(reason: reason).actions)
        }
        resumption.fallBack()
        allocation.take(resumption)
        let next = resumption.checkpoint.map { "trying that of \($0.time)" } ?? "starting over"
        let notice = Action.warning(about: id.task, "could not fetch \(cause); \(next)")
        let aside = Action.setAside(missing, of: id.task, because: .unfetched)
        return .goesOn([notice, aside] + fetch(for: &allocation, context))
    }

    /// Creates the container once the image and all trees have arrived.
    mutating func create(_ allocation: inout Allocation, at now: Instant) -> [Action] {
        let id = allocation.id
        // A rank needs the roster before it preempts other tasks or builds its environment.
        if allocation.hasRoster == false,
            allocation.claim.preemptions.isEmpty || !mutation.isOn(.preemptsBeforeRoster)
        {
            return allocation.awaitRoster()
        }
        // Preempt only after the inputs have arrived, so that a failed fetch stops no victim.
        guard allocation.claim.preemptions.isEmpty else {
            defer { allocation.claim.preemptions = [] }
            return room.begin(allocation.claim, grace: allocation.victimGrace, at: now)
        }
        invariant(room.victims(of: id) == nil, "\(id) is created while it waits for its victims")
        allocation.isCreateRequested = true
        return [
            .timer(.supervisor(.creationOverdue(id)), due: now + allocation.creationTimeMax),
            .container(id, .create(allocation.spec, devices: devices.devices(of: id))),
        ]
    }

    /// Assigns devices and creates the container once the claim's victims have ended.
    mutating func takeRoom(_ allocation: inout Allocation, _ context: ExecutionContext) -> Result {
        room.endWait(of: allocation.id)
        return assignDevices(to: &allocation, context)
            ?? .goesOn(create(&allocation, at: context.now))
    }

    /// Gives up the claim when a victim hangs, and stops treating that victim as preemptible.
    mutating func roomOverdue(
        _ allocation: inout Allocation, _ context: ExecutionContext, _ table: TaskTable,
        _ membership: Membership
    ) -> Result {
        guard let victims = room.victims(of: allocation.id) else { return .goesOn([]) }
        for victim in victims { room.forget(victim) }
        let reason = AttemptReason.victimsLinger
        let notice = Action.warning(about: allocation.id.task, reason)
        return .ends([notice] + allocation.giveUp(reason, context, table, membership))
    }

    /// Releases a claim that still waits for files, victims or ranks, unless it is about to start.
    mutating func giveBack(
        _ allocation: inout Allocation, _ reason: String, _ context: ExecutionContext
    ) -> Result {
        guard allocation.phase == .creating, allocation.endCause == nil else { return .goesOn([]) }
        if allocation.outlastsExit {
            return allocation.obey(
                .conclude(.abandoned(reason: reason, backoff: .zero)), &self, context)
        }
        guard abort(allocation) else { return .goesOn([]) }
        let report = AttemptReport(allocation, context)
        return .ends(report.neverRan(reason: reason, backoff: .zero).actions)
    }

    /// Applies a task's updates; a task that is held before its program starts is queued again.
    mutating func update(
        _ allocation: inout Allocation, _ spec: TaskSpec, _ timeLimit: Duration?,
        _ context: ExecutionContext
    ) -> Result {
        let timers = allocation.update(to: spec, timeLimit: timeLimit, at: context.now)
        guard spec.isHeld, allocation.phase == .creating, !mutation.isOn(.startsHeldTasks) else {
            return .goesOn(timers)
        }
        let result = giveBack(&allocation, AttemptReason.held, context)
        guard case .goesOn(let actions) = result, actions.isEmpty else { return result }
        // The runner is already creating the container.
        return .goesOn([.supervisor(.end(allocation.id, because: .withdrawn))])
    }

    /// Records the chosen checkpoint before the program starts, in case the daemon dies.
    func created(_ allocation: inout Allocation, _ context: ExecutionContext) -> Result {
        allocation.isCreated = true
        // A rank always writes its row, which shows rank 0 that it is ready.
        guard allocation.resumption != nil || allocation.claim.rank != nil else {
            return .goesOn([])
        }
        allocation.start = allocation.resumption?.start
        if mutation.isOn(.hidesCheckpointCaveat) { allocation.start?.caveat = nil }
        return .goesOn(AttemptReport(allocation, context).row(.starting))
    }

    // MARK: Waits and devices

    /// Handles the arrival of an image or tree; returns the claims that are now ready, and requests
    /// for data that is still missing.
    mutating func arrived(_ root: BlobRoot, _ stored: TreeRetention)
        -> (ready: [ContainerID], requests: [Action])
    {
        waits.arrived(root, stored)
    }

    /// Ends the waits for an image or tree that can't be fetched, and returns the claims that
    /// waited.
    mutating func failed(_ root: BlobRoot) -> [ContainerID] { waits.failed(root) }

    /// Updates the node's devices, and returns those of `users`, the claims that need devices, that
    /// wait for inputs or victims; their waits for inputs are canceled.
    mutating func devicesChanged(_ offer: DeviceOffer, users: [ContainerID]) -> [ContainerID] {
        devices.replace(with: offer)
        return users.filter { waits.remove($0) || room.victims(of: $0) != nil }
    }

    /// Cancels a claim's wait; returns whether it was waiting, and so has no container.
    mutating func abort(_ allocation: Allocation) -> Bool {
        waits.remove(allocation.id) || room.victims(of: allocation.id) != nil
            || allocation.awaitsRoster
    }

    /// Registers a preemptible allocation as a possible victim.
    mutating func admit(_ allocation: Allocation) {
        guard allocation.spec.isPreemptible || mutation.isOn(.preemptsAnyTask) else { return }
        room.admit(allocation.id)
    }

    /// Forgets an ended claim; pass `keepsDevices` if its container may still be created, so that
    /// its devices stay reserved.
    mutating func forget(_ id: ContainerID, keepsDevices: Bool = false) {
        room.forget(id)
        if !keepsDevices { devices.release(id) }
    }

    /// Requests a claim's missing image and trees; if none is missing, creates its container.
    mutating func fetch(for allocation: inout Allocation, _ context: ExecutionContext)
        -> [Action]
    {
        if allocation.gathersBeforeFetch { return allocation.awaitRoster() }
        let requests = waits.add(allocation.id, for: allocation.spec, context.storedTrees)
        return requests.isEmpty ? create(&allocation, at: context.now) : requests
    }

    /// Assigns devices; returns the attempt's ending if they are not free.
    private mutating func assignDevices(
        to allocation: inout Allocation, _ context: ExecutionContext
    )
        -> Result?
    {
        guard
            !devices.assign(
                allocation.spec.resources, to: allocation.id,
                avoiding: allocation.claim.avoidedGPUs)
        else {
            allocation.gpus = GPUMeter(
                devices.devices(of: allocation.id),
                card: devices.readings(of: allocation.id).first?.sharedMebibytes)
            return nil
        }
        let ending = AttemptReport(allocation, context)
            .neverRan(reason: AttemptReason.devicesInUse, backoff: RestartBackoff.delayMin)
        return .ends(ending.actions)
    }
}

extension Allocation {
    /// Releases a claim whose container could not be created here, and lets other nodes claim
    /// first.
    mutating func giveUp(
        _ reason: String, _ context: ExecutionContext, _ table: TaskTable, _ membership: Membership
    ) -> [Action] {
        let backoff = RestartBackoff.delay(afterFailedCreation: id.token, of: table.record(id.task))
        // Yield to others: a node that can't create containers stays the least loaded, so it would
        // keep winning the task.
        if isCreateRequested || spec.files != nil || spec.entries != nil,
            Eligibility.anyPeerMayRun(spec, membership)
        {
            yieldedUntil = context.now + backoff * 2 + RestartBackoff.delayMin
        }
        return AttemptReport(self, context).neverRan(reason: reason, backoff: backoff).actions
    }
}

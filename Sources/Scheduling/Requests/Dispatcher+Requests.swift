package import Content
package import Gossip
package import Messaging
package import Model
package import Table

/// What a client's request is checked against.
package struct AdmissionContext {
    let table: TaskTable
    let membership: Membership
    let content: ContentService
    /// The time, and whether the node is active.
    let moment: ScheduleContext
    let isStarting: Bool
    /// Whether the node is leaving, and no longer replicates its changes.
    let hasHandedOver: Bool
    /// How many peers are reachable.
    let peerCount: Int
    /// Whether the table has any peers to replicate to.
    let hasPeers: Bool

    /// Describes the node at one instant.
    package init(
        table: TaskTable, membership: Membership, content: ContentService, moment: ScheduleContext,
        isStarting: Bool, hasHandedOver: Bool, peerCount: Int, hasPeers: Bool
    ) {
        (self.table, self.membership, self.content) = (table, membership, content)
        (self.moment, self.isStarting, self.hasHandedOver) = (moment, isStarting, hasHandedOver)
        (self.peerCount, self.hasPeers) = (peerCount, hasPeers)
    }

    var isActive: Bool { moment.isActive }
    var now: Instant { moment.now }

    fileprivate func checkTakesUpdates() throws(Refusal) {
        if hasHandedOver { throw .leavingNode }
    }

    /// The register that says who cancels a task, if that is known.
    fileprivate func cancel(by author: String?) -> TaskUpdates? {
        author.map { TaskUpdates(canceledBy: $0, at: moment.wall) }
    }
}

/// Handles clients' changes to tasks, schedules and limits.
extension Dispatcher {
    /// Validates a task; it goes to the table once its inputs are copied.
    package mutating func submit(
        _ spec: TaskSpec, as task: TaskID?, ack: AckLevel, for id: RequestID,
        _ context: AdmissionContext, using random: inout SeededGenerator
    ) throws(Refusal) -> [Action] {
        try checkAdmission(context)
        let (wall, content) = (context.moment.wall, context.content)
        let submission = try validate(
            spec, as: task ?? TaskID(at: wall, using: &random), ack: ack, context)
        guard !spec.submittedTrees.isEmpty else {
            return writes.submit(submission, for: id, wall: wall, at: context.now)
        }
        let commands = try spec.submittedTrees.map { (tree) throws(Refusal) in
            submission.isRepeat && content.trees.stored[tree] == nil
                ? try content.locate(tree, for: .submission(id))
                : try content.copy(tree, for: .submission(id), copies: submission.copiesWanted)
        }
        writes.hold(submission, for: id)
        return commands.map(Action.trees)
    }

    /// Gives a task to the table once the wait for copies of its inputs is over.
    package mutating func resumeSubmission(
        _ id: RequestID, inputCopies: Int, _ context: AdmissionContext
    ) -> [Action] {
        guard let held = writes.treeCopied(for: id, copies: inputCopies) else { return [] }
        let inputCopies = held.inputCopies ?? 0
        do throws(Refusal) {
            // Validate again: anything may have changed while the inputs were copied to peers.
            try checkAdmission(context)
            var submission = try validate(held.spec, as: held.task, ack: held.ack, context)
            guard inputCopies > 0 || submission.isRepeat else { throw Refusal.noSuchTree }
            submission.inputCopies = max(inputCopies, 1)
            return writes.submit(submission, for: id, wall: context.moment.wall, at: context.now)
        } catch { return [.refuse(id, error)] }
    }

    /// Records a request to cancel a task.
    package mutating func cancel(
        _ task: TaskID, by author: String? = nil, for id: RequestID, _ context: AdmissionContext
    ) throws(Refusal) -> [Action] {
        try context.table.record(task)?.spec.checkCanceledAlone()
        return try writes.cancel(
            task, by: context.cancel(by: author), for: id, context.table,
            hasHandedOver: context.hasHandedOver, hasPeers: context.hasPeers, at: context.now)
    }

    /// Changes a task's settings; the client is answered once this node's disk holds that.
    package mutating func update(
        _ task: TaskID, _ update: TaskUpdate, for id: RequestID, _ context: AdmissionContext
    ) throws(Refusal) -> [Action] {
        try writes.update(task, try registers(for: update, of: task, context), for: id)
    }

    /// Changes the settings of many tasks, each as `update` would, in slices.
    package mutating func updateAll(
        _ tasks: [TaskID], _ update: TaskUpdate, for id: RequestID, _ context: AdmissionContext
    ) throws(Refusal) -> [Action] {
        try context.checkTakesUpdates()
        try bulkUpdates.start(update, of: tasks, for: id, at: context.now)
        return continueUpdate(id, context)
    }

    /// Takes the next step of an update of many tasks.
    package mutating func continueUpdate(_ id: RequestID, _ context: AdmissionContext) -> [Action] {
        var (changes, refused) = ([(TaskID, TaskUpdates)](), [TaskID: Refusal]())
        if let slice = bulkUpdates.takeSlice(of: id, context.table, at: context.now) {
            for task in slice.tasks {
                do throws(Refusal) {
                    changes.append((task, try registers(for: slice.update, of: task, context)))
                } catch { refused[task] = error }
            }
        }
        return (changes.isEmpty ? [] : [.table(.update(changes))])
            + bulkUpdates.finishStep(
                of: id, changed: changes.map(\.0), refused: refused, at: context.now)
    }

    /// The registers that carry out an update; throws if the task cannot take it.
    private func registers(for update: TaskUpdate, of task: TaskID, _ context: AdmissionContext)
        throws(Refusal) -> TaskUpdates
    {
        try context.checkTakesUpdates()
        guard let record = context.table.record(task) else { throw .noSuchTask(task) }
        let wall = context.moment.wall
        try update.check(record, context.table, at: wall)
        try limits.table.check(update, of: record.spec)
        if update.isFirst == true { try checkFirstCount(of: record.spec) }
        let registers = TaskUpdates(update, after: record.updates ?? TaskUpdates(), at: wall)
        guard registers.changesSpec else { throw Refusal(.invalid, "the update changes nothing") }
        guard record.isChanged(by: registers) else {
            throw Refusal(.conflict, "task \(task) cannot be updated any more; submit it again")
        }
        return registers
    }

    /// Cancels those of the named tasks that have not ended, and that belong to `submitter` if
    /// there is one.
    package mutating func cancelAll(
        _ tasks: [TaskID], of submitter: String?, by author: String?, for id: RequestID,
        _ context: AdmissionContext, _ counter: inout QueryCounter
    ) throws(Refusal) -> [Action] {
        if context.hasHandedOver { throw .leavingNode }
        return try bulkCancels.start(
            tasks, of: submitter, by: context.cancel(by: author), for: id, number: counter.next(),
            hasPeers: context.peerCount > 0, context.table, at: context.now)
    }

    /// Cancels every task that matches.
    package mutating func cancelAll(
        _ filter: TaskFilter, of submitter: String?, by author: String?, for id: RequestID,
        _ context: AdmissionContext, _ counter: inout QueryCounter
    ) throws(Refusal) -> [Action] {
        if context.hasHandedOver { throw .leavingNode }
        return try bulkCancels.start(
            filter, of: submitter, by: context.cancel(by: author), for: id, number: counter.next(),
            peers: context.content.peers, gate.holds, context.table, at: context.now)
    }

    /// Handles a peer's `CancelMessage`.
    package mutating func received(
        cancel bytes: [UInt8], from peer: NodeID, _ table: TaskTable, at now: Instant
    ) -> [Action] {
        switch try? CancelMessage(decoding: bytes) {
        case .hold(let selection): gate.hold(selection, for: peer, table, at: now)
        case .held(let number): bulkCancels.held(number, by: peer, table, at: now)
        case nil: [.drop("malformed payload")]
        }
    }

    /// Adds, changes or removes a schedule.
    package mutating func serve(
        _ request: ScheduleRequest, for id: RequestID, _ context: AdmissionContext,
        _ clock: inout NodeClock, using random: inout SeededGenerator
    ) throws(Refusal) -> [Action] {
        if context.hasHandedOver { throw .leavingNode }
        let plan = try schedules.requests.plan(request, id, context.table, context.moment)
        if case .held = plan { clock.agreement.refresh(at: context.now) }
        return switch plan {
        case .submit(let spec, let task, let ack):
            try submit(spec, as: task, ack: ack, for: id, context, using: &random)
        case .setPause(let task, let register):
            try writes.setPause(register, of: task, id, context.table)
        case .cancel(let task): try cancel(task, for: id, context)
        case .held(let end): [schedules.alarm, .timer(.schedules(.wake), due: end)]
        }
    }

    /// Sets or unsets a submitter's limits.
    package mutating func changeLimits(
        _ change: LimitChange, for id: RequestID, _ context: AdmissionContext
    ) throws(Refusal) -> [Action] {
        if context.hasHandedOver { throw .leavingNode }
        return try limits.change(change, for: id, wall: context.moment.wall, at: context.now)
    }

    private func checkAdmission(_ context: AdmissionContext) throws(Refusal) {
        try writes.checkAdmission(
            context, isDiskFull: scheduler.stealer.pressure?.isDiskFull == true)
    }

    private func validate(
        _ spec: TaskSpec, as task: TaskID, ack: AckLevel, _ context: AdmissionContext
    ) throws(Refusal) -> Submission {
        let (known, wall) = (context.table.record(task)?.submittedSpec, context.moment.wall)
        if known == nil { try context.membership.checkTasksStayInRelease() }
        if known == nil, let novelty = spec.novelty(context.table) {
            try context.membership.requireUpgrade(to: novelty)
        }
        var spec = try context.content.data.catalog.resolving(spec, known: known, at: wall)
        spec.prepareForUpdates(known: known, at: wall)
        if !mutation.isOn(.ignoresTimeoutLimit) {
            try limits.table.settleTime(of: &spec, known: known)
        }
        if known == nil, spec.firstSince != nil { try checkFirstCount(of: spec) }
        spec.dataHolders = dataHolders(of: spec, context)
        let submission = try Submission(
            spec, as: task, ack: ack, context.table, context.content.images.catalog,
            context.membership.members, mutation)
        if !submission.isRepeat,
            let refusal = arrays.refusal(of: spec) ?? ledger.refusal(of: spec, arrays)
        {
            throw refusal
        }
        return submission
    }

    /// Bounds a submitter's waiting tasks with `--first`, since each has a queue of its own.
    private func checkFirstCount(of spec: TaskSpec) throws(Refusal) {
        let count = scheduler.stealer.queue.keys.count {
            $0.place > 0 && $0.submitter == spec.submitter ?? ""
        }
        guard count >= QueueKey.placesMax else { return }
        throw Refusal(
            .conflict,
            "\(count) tasks of this submitter already wait with --first; hold the other tasks "
                + "instead, or lower their priority")
    }

    /// The nodes that probably store a new task's largest tree; empty if it is quick to fetch.
    private func dataHolders(of spec: TaskSpec, _ context: AdmissionContext) -> [NodeID] {
        guard let tree = (spec.uploads + spec.dataTrees).max(by: { $0.sizeBytes < $1.sizeBytes }),
            dataWaits.isLarge(tree)
        else { return [] }
        let holders = context.content.likelyHolders(of: tree.digest, from: context.table.node)
        return Array(Set(holders).sorted().prefix(TaskSpec.dataHoldersMax))
    }
}

extension TaskSpec {
    /// What the task asks for that the previous release cannot do.
    fileprivate func novelty(_ table: TaskTable) -> String? {
        if let path = outsidePaths.first { return "bring back \(path)" }
        if isSequence { return "pass files from one member or run to the next" }
        if schedule != nil, let mount = data.first(where: { $0.version == nil }) {
            return "give a schedule the newest version of \(mount.name)"
        }
        let takesFailedMembers = dependencies.contains {
            $0.upload != nil && $0.condition != .success
                && table.record($0.parent)?.spec.array != nil
        }
        return takesFailedMembers ? "pass on the files of an array that may fail" : nil
    }
}

import CRDT
package import Model

/// One node's copy of the task table: joins, durability and dissemination.
///
/// Existence and content of tasks are joins only. Contexts of dots decide what need not be sent
/// again, and never that something is gone: whatever they make two replicas miss, comparing
/// fingerprints of the records finds. A context takes in a dot once what it stands for is on disk.
///
/// Source: Almeida et al. 2018 for deltas; Enes et al. (arXiv 1803.02750) for passing on only what
/// changed the own state; Meyer 2023 for comparing ranges (`Docs/Internals/Decisions/0008`).
package struct TableReplica: Sendable {
    let node: NodeID
    let configuration: TableConfiguration
    var random: SeededGenerator
    /// Under which name this life draws dots, and counts births.
    var origin: UInt64
    var lastSequence: UInt64 = 0
    var lastBirth: UInt64 = 0

    /// All tasks that are known and were not collected.
    typealias Tasks = RangedMap<TaskID, TaskRecord>
    var tasks = Tasks()
    /// How many tasks are in which state, as of the last event.
    private(set) var stateCounts: [TaskState: Int] = [:]
    /// Where tasks were found last.
    var guesses = Tasks.Guesses()
    /// Which task a mutation belongs to.
    var index = DotIndex()
    /// Which task a birth belongs to.
    var birthIndex = DotIndex()
    var parts = PartIndex()
    var schedules = ScheduleIndex()
    var dependents = DependentIndex()
    var foldRevisions = FoldRevisions()
    /// The mutations whose effects are on this disk.
    var context = DotSet()
    var collected = DotSet()
    /// What was collected here last; others may bring it back under a birth that nobody here knows.
    var collectedTasks = CollectedTasks()

    /// Counts the changes of this replica.
    var revision: UInt64 = 0
    /// All changes up to this one are on disk.
    var durableRevision: UInt64 = 0

    var peers: [NodeID] = []
    /// Which of this node's changes each peer is known to have.
    var peerKnowledge: [NodeID: PeerKnowledge] = [:]

    /// What others are still to have before the node leaves; `nil` while it stays.
    var handover: TableHandover?

    /// What may still be under way to peers.
    var supplies: [NodeID: SupplyUnderWay] = [:]

    var writes = TableWrites()
    var outbox = TableOutbox()
    var submissions: [TaskID: TableSubmission] = [:]
    var copyBudget = CopyBudget()
    var acks: [UInt64: [TaskID]] = [:]
    /// Begins anywhere, so that an answer to an earlier life of this node fits nothing.
    var lastAck: UInt64
    /// When a submission may have to be pushed again; looked at all together.
    var nextResend: Instant?
    var repairDue: Instant
    /// When a peer's digest was last heard without being asked for.
    var lastHeard: Instant?
    /// Who was asked last whether it knows the same, and when.
    var asked: (peer: NodeID, at: Instant)?
    /// When ranges are compared, whatever the contexts say.
    var rangesDue: Instant
    /// When each closed task may be collected.
    var closed: TaskHistory
    /// By what their retention is counted from one life to the next.
    var runningTime: RunningTime

    /// How many rows could not be read at the start; peers send those tasks again.
    package internal(set) var damagedRows = 0
    /// Records found on disk though they were collected; dropped with the first event.
    var collectedAtStart: [TaskID] = []

    /// Begins with what is on disk; rows that can't be read are left out and counted.
    package init(
        node: NodeID, bootID: BootID, restored: DurableImage, configuration: TableConfiguration,
        seed: UInt64, at now: Instant
    ) {
        self.node = node
        self.configuration = configuration
        origin = configuration.mutation.isOn(.reusesOrigin) ? node.value.low : bootID.value
        random = SeededGenerator(seed: seed)
        lastAck = random.next() >> 16
        repairDue = now + configuration.repairInterval
        rangesDue = now + configuration.rangesInterval
        runningTime = RunningTime(startingAt: now)
        closed = TaskHistory(retention: configuration.retention, limits: configuration.history)
        restore(restored, at: now)
    }

    /// Takes in one event; hands every effect to `emit`, in the order in which to perform them.
    package mutating func handle(
        _ event: TableEvent, at now: Instant, emit: (TableEffect) -> Void
    ) {
        if !collectedAtStart.isEmpty {
            drop(collectedAtStart.compactMap { tasks[$0] }, at: now, emit: emit)
            collectedAtStart = []
        }
        switch event {
        case .submit(let spec, let id, let wall, let copies):
            submit(spec, id: id, wall: wall, copies: copies, at: now, emit: emit)
        case .secure(let id, let copies):
            secure(id, copies: copies, at: now, emit: emit)
        case .cancel(let id):
            guard tasks[id]?.isCancelRequested == false else { break }
            mutate(id, at: now) { $0.isCancelRequested = true }
        case .cancelAll(let ids):
            for id in ids { mutate(id, at: now) { $0.isCancelRequested = true } }
        case .writeAttempt(let id, let row): writeAttempt(row, of: id, at: now)
        case .writeChunkAttempt(let id, let row): writeAttempt(row, ofChunk: id, at: now)
        case .collectedElsewhere(let id): collectedElsewhere(id, at: now, emit: emit)
        case .close(let id, let outcome, let token, let wall):
            close(id, TaskRecord.Close(outcome: outcome, token: token, time: wall), at: now)
        case .closeChunk(let id, let outcome, let token, let wall):
            close(chunk: id, TaskRecord.Close(outcome: outcome, token: token, time: wall), at: now)
        case .fold(let array): fold(array, at: now)
        case .schedule(let change): write(change, at: now)
        case .received(let bytes, let sender):
            receive(bytes, from: sender, at: now, emit: emit)
        case .compared(let digest, let peer, let isAnswer):
            compared(digest, with: peer, isAnswer: isAnswer, at: now, emit: emit)
        case .peers(let peers):
            let present = Set(peers)
            // Whoever had what others lack may be gone.
            if isHandingOver, !self.peers.allSatisfy(present.contains) { beginHandover(at: now) }
            self.peers = peers.sorted()
            peerKnowledge = peerKnowledge.filter { present.contains($0.key) }
            supplies = supplies.filter { present.contains($0.key) }
        case .handOver: beginHandover(at: now)
        case .stay: handover = nil
        case .persisted(let ticket):
            persisted(ticket, emit: emit)
        case .persistFailed(let ticket):
            persistFailed(ticket, at: now, emit: emit)
        case .deadlineReached:
            deadlineReached(at: now, emit: emit)
        }
        noteFolds()
        continueHandover(at: now, emit: emit)
        commit(emit: emit)
        push(at: now, emit: emit)
    }

    /// When the table next wants `.deadlineReached`, if ever.
    package var nextDeadline: Instant? {
        var next: Instant? = repairDue
        next.bringForward(to: outbox.due)
        if !submissions.isEmpty { next.bringForward(to: nextResend) }
        return next
    }

    // MARK: Queries

    /// All that is known about a task.
    package func record(_ id: TaskID) -> TaskRecord? { tasks[id] }

    /// All records, in order of their IDs.
    package var records: [TaskRecord] { tasks.values }

    /// Whether the task with this birth was collected.
    package func isCollected(_ birth: BirthDot) -> Bool { collected.contains(birth.dot) }

    /// The tasks and arrays among some records in order of their IDs, and the ID of the next record.
    func records(
        from first: TaskID?, atMost count: Int
    ) -> (records: [TaskRecord], next: TaskID?) {
        var found: [TaskRecord] = []
        var next: TaskID?
        tasks.forEach(from: first ?? TableRange.whole.lower, to: nil) { id, record in
            guard found.count < count else {
                next = id
                return false
            }
            found.append(record)
            return true
        }
        return (found.filter(\.isListed), next)
    }

    /// Those of some images that tasks need which have not ended.
    ///
    /// Looks at no more records than it takes to find a task for each image.
    func imagesOfOpenTasks(among images: Set<ImageDigest>) -> Set<ImageDigest> {
        var found: Set<ImageDigest> = []
        guard !images.isEmpty else { return found }
        tasks.forEach(from: TableRange.whole.lower, to: nil) { _, record in
            guard record.content.close == nil,
                let image = record.content.submission.content.spec.rootfs.imageDigest,
                images.contains(image)
            else { return true }
            found.insert(image)
            return found.count < images.count
        }
        return found
    }

    /// Whether a task that has not ended keeps waiting for a node that is cut off.
    var hasTaskThatWaits: Bool {
        var isFound = false
        tasks.forEach(from: TableRange.whole.lower, to: nil) { _, record in
            isFound =
                record.content.close == nil
                && record.content.submission.content.spec.onPartition == .wait
            return !isFound
        }
        return isFound
    }

    /// Whether no more submissions are taken in.
    package var isFull: Bool { tasks.count >= configuration.tasksMax }

    /// How many matches `ids(matching:)` gives at most.
    package static let matchesMax = 8

    /// The tasks whose ID begins or ends with this text, without regard to case; in rising order.
    ///
    /// Schedules and parts of arrays are left out.
    package func ids(matching fragment: String) -> [TaskID] {
        func isTask(_ id: TaskID) -> Bool { tasks[id]?.isListed == true }
        if let id = TaskID(fragment) { return isTask(id) ? [id] : [] }
        guard let pattern = TaskIDPattern(fragment) else { return [] }
        var found: Set<TaskID> = []
        if let range = pattern.beginnings {
            tasks.forEach(from: range.lowerBound, to: nil) { id, record in
                guard id <= range.upperBound, found.count < TableReplica.matchesMax else {
                    return false
                }
                if record.isListed { found.insert(id) }
                return true
            }
        }
        let ends = tasks.keys.lazy.filter { pattern.isEnd(of: $0) && isTask($0) }
        found.formUnion(ends.prefix(TableReplica.matchesMax))
        return Array(found.sorted().prefix(TableReplica.matchesMax))
    }

    /// Counts a task in the state that it is in now, and no longer in the one before.
    mutating func countState(of id: TaskID) {
        guard let position = tasks.position(of: id) else { return }
        let state = tasks[position].isListed ? tasks[position].state : nil
        let before = tasks[position].countedState
        guard state != before else { return }
        uncount(before)
        if let state { stateCounts[state, default: 0] += 1 }
        tasks.modify(position) { $0.content.countedState = state }
    }

    /// A task is no longer in the state in which it was counted, if it was.
    mutating func uncount(_ state: TaskState?) {
        if let state { stateCounts[state, default: 0] -= 1 }
    }

    /// Records and collected births as bytes: equal on replicas that know the same.
    package func canonicalBytes() -> [UInt8] {
        var writer = ByteWriter()
        for record in records { writer.blob(TaskDelta(record).contentBytes) }
        writer.dots(collected)
        return writer.bytes
    }

    /// Equal on replicas that know the same, and hardly ever on others; cheap.
    package var contentFingerprint: UInt64 {
        Fingerprint.mix(tasks.fingerprint) ^ collected.fingerprint
    }

    /// What replicas tell each other to find out whether they know the same.
    var digest: TableDigest {
        TableDigest(
            context: context.fingerprint, collected: collected.fingerprint,
            records: tasks.fingerprint)
    }

    // MARK: Own changes

    private mutating func submit(
        _ spec: TaskSpec, id: TaskID, wall: WallTime, copies: Int, at now: Instant,
        emit: (TableEffect) -> Void
    ) {
        precondition(tasks[id] == nil, "a submission is new to the node that takes it in")
        guard tasks.count < heldMax else {
            return emit(.submitFailed(id, reason: "the task table is full"))
        }
        precondition(spec.owningArray == nil, "parts of arrays are derived, not submitted")
        guard spec.array == nil || !isCollected(array: id) else {
            return emit(.submitFailed(id, reason: "an array with this ID was already removed"))
        }
        lastBirth += 1
        let birth = BirthDot(origin: BootID(origin), sequence: lastBirth)
        var delta = TaskDelta(id: id, dots: [drawDot()])
        delta.submission = TaskRecord.Submission(birth: birth, spec: spec, submitted: wall)
        delta.addNewerFields(configuration.newerFields)
        submissions[id] = TableSubmission(wantedCopies: copies)
        nextResend = nextResend ?? now + configuration.resendInterval
        joinOwn(delta, at: now)
    }

    mutating func writeAttempt(_ row: AttemptRow, of id: TaskID, at now: Instant) {
        let patch = RowPatch(from: tasks[id]?.content.rows[row.key], to: row, sender: node)
        mutate(id, at: now) { delta in
            delta.rows = [row]
            delta.patches[row.key] = patch
        }
    }

    mutating func close(_ id: TaskID, _ close: TaskRecord.Close, at now: Instant) {
        guard let record = tasks[id], record.close == nil, !record.isResultPage else { return }
        mutate(id, at: now) { $0.close = close }
    }

    /// Changes one task by a delta of this node's own; nothing happens when it says nothing new.
    mutating func mutate(_ id: TaskID, at now: Instant, _ change: (inout TaskDelta) -> Void) {
        guard var record = tasks[id] else { return }
        var delta = TaskDelta(id: id, dots: [])
        change(&delta)
        guard record.join(delta) else { return }
        delta.dots = [drawDot()]
        joinOwn(delta, at: now)
    }

    mutating func joinOwn(_ delta: TaskDelta, at now: Instant) {
        var delta = delta
        let joined = join(&delta, from: TaskRecord.Source(sender: node, isOwn: true), at: now)
        precondition(joined == .grown, "a change of one's own is news")
        outbox.add(delta, hops: nil)
        writes.next.own.insert(delta.id)
    }

    mutating func drawDot() -> Dot {
        lastSequence += 1
        return Dot(origin: origin, sequence: lastSequence)
    }

    /// Draws a new origin when somebody has dots or births of this one that were never issued.
    ///
    /// A clone of this process draws them too, or a peer made them up. What is issued from now on
    /// is neither the clone's nor already said to be known or collected.
    mutating func heed(
        _ sequence: UInt64, of origin: UInt64, isBirth: Bool, at now: Instant,
        emit: (TableEffect) -> Void
    ) {
        guard origin == self.origin, sequence > (isBirth ? lastBirth : lastSequence) else { return }
        guard !configuration.mutation.isOn(.reusesOrigin) else { return }
        // A clone has the same generator: the time at which it notices is its own.
        self.origin = random.next() ^ Fingerprint.mix(UInt64(bitPattern: now.nanoseconds))
        lastSequence = 0
        lastBirth = 0
        emit(.cloneSuspected)
    }
}

extension BirthDot {
    /// The birth as a plain dot, for sets of them.
    var dot: Dot { Dot(origin: origin.value, sequence: sequence) }
}

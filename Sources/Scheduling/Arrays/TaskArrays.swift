import Content
import Execution
package import Gossip
package import Lock
package import Messaging
package import Model
package import Table

/// Runs this node's share of all arrays: offers their chunks to the scheduler, and ends them.
///
/// Events only update an array's state and queue it. `step` then serves one array at a time, so
/// many changes cost one step, and no event touches every array.
package struct TaskArrays: Sendable {
    /// How many arrays may be open before submissions are refused.
    static let openCountMax = 4_096
    /// The most array steps (`ArrayStep`) per event; the rest run after `stepInterval`.
    package static let stepsMax = 64
    static let stepInterval: Duration = .milliseconds(1)
    /// How many chunks an array offers per reachable node, up to `Stealer.windowCount` in all.
    ///
    /// This lets nodes pick different chunks, while later tasks wait behind only a few chunks.
    package static let offersPerNode = 8
    /// The most chunks that all arrays offer together, not counting each array's first.
    static let offersMax = 2_048
    /// How many closed chunks' records may await collection before this node stops offering chunks.
    ///
    /// At twice this number, it also pauses closing the chunks of stopped arrays.
    static let spentRowsMax = 16_384

    private let node: NodeID
    private let mutation: NodeMutation?
    private let inputsWait: Duration
    private var tracked: [TaskID: TrackedArray] = [:]
    private var index = ArrayIndex()
    /// The arrays that need a step now.
    private var ready = WorkQueue()
    private var waitingToBegin = WorkQueue()
    private var waitingToClose = WorkQueue()
    private var timers = TimerHeap<TaskID>()
    private var deadlines: [TaskID: Instant] = [:]
    private var lastStep: Instant

    /// Reads the arrays of a restored table.
    init(
        node: NodeID, _ configuration: some SchedulingSettings, _ table: TaskTable, at now: Instant
    ) {
        self.node = node
        mutation = configuration.mutation
        inputsWait = BlobTiming(profile: configuration.profile).inputsWait
        lastStep = now
        for record in table.records where record.spec.array != nil {
            _ = changed(record.id, table, at: now)
        }
    }

    // MARK: The table

    /// Updates the arrays' state after a table record changed.
    package mutating func changed(_ task: TaskID, _ table: TaskTable, at now: Instant) -> [Action] {
        guard let record = table.record(task) else { return [] }
        switch record.spec.arrayRole {
        case nil: return []
        case .array(var spec):
            spec.parallelMax = record.spec.gateWidth
            return arrayChanged(record, spec, table, at: now)
        case .results(let array, let page):
            modify(array) { $0.update(record.results, number: page, at: now) }
            return []
        case .chunk(let chunk):
            tracked[chunk.array]?.startFailures.observe(record, node: node, at: now)
            return rowChanged(record, at: now)
        }
    }

    /// Forgets a record that the table has dropped.
    package mutating func collected(_ task: TaskID, at now: Instant) -> [Action] {
        if let chunk = index.removeRow(task) {
            modify(chunk.array) { $0.rowRemoved(chunk.number, at: now) }
        }
        guard var array = tracked.removeValue(forKey: task) else { return [] }
        index.count(task, as: nil)
        deadlines[task] = nil
        return index.withdraw(array.withdrawAll(), of: array.names)
    }

    /// Records the state of an array's dependencies, and whether this node can run it.
    mutating func review(
        _ array: TaskID, _ verdict: DependencyVerdict, isHeldBack: Bool, isEligible: Bool,
        at now: Instant
    ) {
        modify(array) {
            $0.isEligible = isEligible
            $0.review(verdict, isHeldBack: isHeldBack, at: now)
        }
    }

    // MARK: The lock

    /// Whether a task may be claimed and run; a chunk that must wait is reconsidered when its array
    /// allows it to start.
    ///
    /// A chunk that has ended is always admitted, since it still needs to be closed.
    mutating func admits(_ record: TaskRecord) -> Bool {
        guard let chunk = record.spec.chunk, !record.state.isTerminal else { return true }
        return tracked[chunk.array]?.admits(chunk.number) ?? false
    }

    /// Handles the lock's grant of a task; returns its record, or `nil` to release the claim.
    mutating func granted(_ task: TaskID, _ table: TaskTable, at now: Instant) -> TaskRecord? {
        guard let record = candidate(task, table) else { return nil }
        // After a forced quorum, the lock may grant a chunk that the table has collected.
        if setAside(task, at: now) != nil, table.isCollected(record.birth) { return nil }
        return admits(record) ? record : nil
    }

    /// The outcome with which to fail a granted chunk without starting it; otherwise `nil`.
    mutating func failure(of record: TaskRecord, _ table: TaskTable, at now: Instant)
        -> TaskOutcome?
    {
        guard let chunk = record.spec.chunk,
            let outcome = record.spec.unmetMemberCondition(table)
                ?? tracked[chunk.array]?.startFailures.outcome(at: now)
        else { return nil }
        index.closing[record.id] = ChunkID(array: chunk.array, number: chunk.number)
        return outcome
    }

    /// Asks the lock to cancel an array member, if it is queued and its array is not stopped.
    package mutating func cancel(
        member id: ChunkID, by author: String? = nil, _ table: TaskTable, _ lock: LockNode
    )
        throws(Refusal)
        -> [Action]
    {
        guard let array = tracked[id.array] else { throw .noSuchTask(id.array) }
        guard !array.isStopped else { return [] }
        let pendingCount = index.closing.values.count {
            $0.array == id.array && $0 != id && !array.progress.closed.contains($0.number)
        }
        let cancel = try MemberCancel(
            id, table, lock, failureCount: array.progress.certainFailureCount + pendingCount)
        guard let close = cancel.close(by: author) else { return [] }
        index.closing[cancel.chunk.id] = id
        return [.lock(close)]
    }

    /// The lock has committed a task's close; returns what the table is to write.
    package mutating func closedInLock(
        _ task: TaskID, _ outcome: TaskOutcome, _ token: FencingToken?, wall: WallTime,
        at now: Instant
    ) -> TableEvent {
        guard let chunk = setAside(task, at: now) ?? index.closing.removeValue(forKey: task) else {
            return .close(task, outcome, token: token, wall: wall)
        }
        return .closeChunk(chunk, outcome, token: token, wall: wall)
    }

    /// Returns the table event that records that the lock has collected a task.
    ///
    /// If the task is a chunk, its result stays unknown until the array's summary arrives.
    package mutating func collectedInLock(_ task: TaskID, wall: WallTime, at now: Instant)
        -> TableEvent
    {
        guard let chunk = setAside(task, at: now), mutation.isOn(.takesCollectedAsComplete) else {
            return .collectedElsewhere(task)
        }
        return .closeChunk(chunk, TaskOutcome(kind: .complete), token: nil, wall: wall)
    }

    /// Defers an offered chunk that the stealer has dropped; returns `nil` for any other task.
    @discardableResult
    mutating func setAside(_ task: TaskID, at now: Instant) -> ChunkID? {
        guard let chunk = index.offers.removeValue(forKey: task) else { return nil }
        modify(chunk.array) { $0.answered(chunk.number, at: now) }
        return chunk
    }

    // MARK: Steps

    /// Whether `step` may have something to do.
    package var hasWork: Bool {
        !ready.isEmpty || !waitingToBegin.isEmpty || !waitingToClose.isEmpty
    }

    /// When `deadlineReached` and `step` are next needed.
    var nextDeadline: Instant? { ready.isEmpty ? timers.next : lastStep + Self.stepInterval }

    /// Queues the arrays whose deadline has come.
    mutating func deadlineReached(at now: Instant) {
        while let id = timers.popDue(at: now) {
            guard let due = deadlines[id], due <= now else { continue }
            deadlines[id] = nil
            ready.append(id)
        }
    }

    /// Advances the next queued array by one step; `nil` if none is queued.
    package mutating func step(
        _ table: TaskTable, _ scheduler: Scheduler, _ membership: Membership, _ lock: LockNode,
        _ clock: WallClock, at now: Instant
    ) -> [Action]? {
        lastStep = now
        if lock.pendingOperationCount == 0 { index.closing = [:] }
        let mayBegin = index.spentRowCount < Self.spentRowsMax && table.hasRoomForChunks
        let mayClose =
            index.spentRowCount < 2 * Self.spentRowsMax
            && lock.pendingOperationCount < ArrayCloser.batchMax
        if mayClose, let id = waitingToClose.popFirst() { ready.append(id) }
        if mayBegin, let id = waitingToBegin.popFirst() { ready.append(id) }
        guard let id = ready.popFirst() else { return nil }
        let ring = scheduler.stealer.ring
        let context = ArrayContext(
            now: now, place: ring.place(for: id), rank: Int(scheduler.stealer.lag(for: id)),
            windowCount: windowCount(of: id, nodeCount: ring.count), mayBegin: mayBegin,
            mayClose: mayClose, isLeaseHeld: lock.holdsLease(at: now))
        let step = tracked[id]?.step(context, table) {
            $0.state.isTerminal || !scheduler.isUnattended($0, membership)
        }
        guard let step, let record = table.record(id), let names = tracked[id]?.names else {
            return []
        }
        schedule(id, after: step)
        return step.actions(for: record, names, wall: clock.time(at: now), &index)
    }

    // MARK: Queries

    /// A task's record, or a synthesized one for a chunk that is on offer.
    package func candidate(_ task: TaskID, _ table: TaskTable) -> TaskRecord? {
        table.record(task)
            ?? index.offers[task].flatMap { table.record($0.array)?.queuedChunk($0.number) }
    }

    /// A synthesized record for the chunk with this dot, even if this node does not offer it.
    func chunk(born birth: BirthDot, _ table: TaskTable) -> TaskRecord? {
        let number = max(Int(clamping: birth.sequence) - 1, 0)
        let array = index.open.first { tracked[$0]?.names.birth(ofChunk: number) == birth }
        return array.flatMap { table.record($0)?.queuedChunk(number) }
    }

    /// Each array's ID, by the origin of its chunks' dots.
    var idsByOrigin: [BootID: TaskID] {
        Dictionary(tracked.map { ($1.names.birth(ofChunk: 0).origin, $0) }, uniquingKeysWith: min)
    }

    /// The task ID that clients see: a chunk's array, or else the task itself.
    package func owner(of task: TaskID) -> TaskID {
        (index.offers[task] ?? index.rows[task])?.array ?? task
    }

    /// An array's chunks that are offered to the stealer but not in the task table yet, unordered.
    func offeredChunks(of array: TaskID) -> [TaskID] {
        index.offers.compactMap { $1.array == array ? $0 : nil }
    }

    /// Whether a record is a chunk of a canceled array.
    package func isCanceled(_ record: TaskRecord) -> Bool {
        record.spec.chunk.flatMap { tracked[$0.array]?.isCanceled } ?? false
    }

    /// The outcome for closing a task that can never start; for an array, adds `FinalCancels`.
    func close(of task: TaskID, as outcome: TaskOutcome) -> TaskOutcome {
        tracked[task]?.namingCancels(outcome) ?? outcome
    }

    /// What clients see of an array; `nil` for any other task.
    package func report(_ id: TaskID) -> ArrayReport? { tracked[id].map(ArrayReport.init) }

    /// A task's state for clients; the table shows even a running array as queued.
    package func state(of record: TaskRecord) -> TaskState {
        index.running.contains(record.id) ? .running : record.state
    }

    /// How many tasks and arrays are in each visible state.
    package func stateCounts(_ table: TaskTable) -> [TaskState: Int] {
        var counts = table.stateCounts
        guard !index.running.isEmpty else { return counts }
        counts[.queued, default: 0] -= index.running.count
        counts[.running, default: 0] += index.running.count
        return counts
    }

    /// The arrays that are not closed.
    package var openIDs: Set<TaskID> { index.open }
    /// The open arrays that have started.
    package var runningIDs: Set<TaskID> { index.running }

    /// How many members the open arrays have in each state.
    package var openMemberCounts: [TaskState: Int] {
        index.open.reduce(into: [:]) {
            $0.merge(report($1)?.status.counts ?? [:], uniquingKeysWith: +)
        }
    }

    /// How many chunks are on offer to the stealer.
    var offeredCount: Int { index.offers.count }

    /// Refuses a new array when `openCountMax` arrays are open; otherwise `nil`.
    func refusal(of spec: TaskSpec) -> Refusal? {
        guard spec.array != nil, index.open.count >= Self.openCountMax else { return nil }
        return Refusal(
            .overloaded,
            "the cluster has \(Self.openCountMax) arrays that have not ended; try again when some have"
        )
    }

    // MARK: Helpers

    /// Changes an array, if it is known, and queues it for a step.
    @discardableResult
    private mutating func modify<Value>(_ id: TaskID, _ change: (inout TrackedArray) -> Value)
        -> Value?
    {
        guard let position = tracked.index(forKey: id) else { return nil }
        let value = change(&tracked.values[position])
        index.count(id, as: tracked.values[position])
        ready.append(id)
        return value
    }

    private mutating func arrayChanged(
        _ record: TaskRecord, _ spec: ArraySpec, _ table: TaskTable, at now: Instant
    ) -> [Action] {
        let id = record.id
        let wasCanceled = tracked[id]?.isCanceled
        if wasCanceled == nil {
            tracked[id] = TrackedArray(
                id, spec, inputsWait: inputsWait, mutation: mutation, at: now)
        }
        modify(id) { $0.update(array: record, at: now) }
        var actions: [Action] = []
        if record.isCancelRequested, wasCanceled != true { actions.append(.endChunks(of: id)) }
        guard wasCanceled == nil else { return actions }
        // The array's result pages and chunk rows may have arrived before its record.
        for (number, page) in table.resultPages(of: id) {
            modify(id) { $0.update(page, number: number, at: now) }
        }
        for row in table.chunkRows(of: id) {
            actions += rowChanged(row, at: now)
            if row.outcome == nil { actions.append(.reconsider(row.id)) }
        }
        return actions
    }

    private mutating func rowChanged(_ row: TaskRecord, at now: Instant) -> [Action] {
        guard let chunk = row.spec.chunk, tracked[chunk.array] != nil else { return [] }
        index.setRow(row, ChunkID(array: chunk.array, number: chunk.number))
        let wasOffered = modify(chunk.array) { [node] in
            $0.update(row: row, number: chunk.number, node: node, at: now)
        }
        return wasOffered == true ? [.scheduler(.withdrawn(row.id))] : []
    }

    /// How many chunks an array may offer; at least one, even if other arrays use up `offersMax`.
    private func windowCount(of id: TaskID, nodeCount: Int) -> Int {
        let share = Self.offersMax / max(index.offering.count, 1)
        let left = Self.offersMax - index.offers.count + (tracked[id]?.offeredCount ?? 0)
        return max(min(Self.offersPerNode * nodeCount, Stealer.windowCount, share, left), 1)
    }

    private mutating func schedule(_ id: TaskID, after step: ArrayStep) {
        if step.waitsToBegin { waitingToBegin.append(id) }
        if step.waitsToClose { waitingToClose.append(id) }
        guard let due = step.deadline, deadlines[id].map({ due < $0 }) ?? true else { return }
        deadlines[id] = due
        timers.insert(id, due: due)
    }
}

package import CRDT
package import Model

/// The storage of a `TableReplica`: its records, what is derived from them, and their way to disk.
///
/// Existence and content of tasks are joins only. This file has the only ways in which records and
/// collected births change; the extensions decide when. Other components read it and never change it.
package struct TaskTable: Sendable {
    /// This node.
    package let node: NodeID
    /// Its bounds and intervals.
    package let configuration: TableConfiguration

    /// All tasks that are known and were not collected.
    package typealias Tasks = RangedMap<TaskID, TaskRecord>
    /// All records, by ID.
    package private(set) var tasks = Tasks()
    /// How many tasks are in which state, as of the last event.
    package private(set) var stateCounts: [TaskState: Int] = [:]
    /// Where tasks were found last.
    private var guesses = Tasks.Guesses()
    /// Which task a mutation belongs to.
    private(set) var index = DotIndex()
    /// The births of the tasks that were collected.
    package private(set) var collected = DotSet()
    /// What was collected here last; others may bring it back under a birth that nobody here knows.
    private(set) var collectedTasks = CollectedTasks()
    /// Counts the changes of this replica.
    private(set) var revision: UInt64 = 0
    /// Tasks whose records have grown by this event, in the order in which they did.
    private var grown: [TaskID] = []
    /// How many rows could not be read at the start; peers send those tasks again.
    package private(set) var damagedRows = 0
    /// Records found on disk though they were collected; dropped with the first event.
    private var collectedAtStart: [TaskID] = []

    // Components, which guard their own state.
    var issuer: DotIssuer
    /// Which task a birth belongs to.
    var birthIndex = DotIndex()
    var parts = PartIndex()
    /// The schedules and their runs.
    package var schedules = ScheduleIndex()
    var dependents = DependentIndex()
    var foldRevisions = FoldRevisions()
    /// When each closed task may be collected.
    var closed: TaskHistory
    /// By what their retention is counted from one life to the next.
    var runningTime: RunningTime
    /// What waits for the disk.
    package var writes: TableWrites
    var outbox = TableOutbox()

    init(
        node: NodeID, bootID: BootID, restored: DurableImage, _ configuration: TableConfiguration,
        at now: Instant
    ) {
        self.node = node
        self.configuration = configuration
        issuer = DotIssuer(
            origin: configuration.mutation.isOn(.reusesOrigin) ? node.value.low : bootID.value)
        closed = TaskHistory(retention: configuration.retention, limits: configuration.history)
        runningTime = RunningTime(startingAt: now)
        writes = TableWrites(intervalsMax: configuration.intervalsMax)
        restore(restored, at: now)
    }

    // MARK: Joining

    /// What became of a delta.
    enum Joined: Hashable {
        /// The table has grown.
        case grown
        /// The table knows one more mutation of what it has.
        case named
        /// It says nothing new.
        case known
        /// It can't be placed: the task is not known here, or there is no room for one more.
        case refused
        /// It builds upon what is not here.
        case unplaced

        /// Whether there is anything to write down.
        var isNews: Bool { self == .grown || self == .named }
    }

    /// Joins a delta, own or another's.
    ///
    /// The dots of a delta are taken in with it, or not at all: a delta that can't be placed
    /// leaves no trace, and comes again by anti-entropy. What a first look has found is believed as
    /// far as it still holds; a repetition stays one.
    mutating func join(
        _ delta: inout TaskDelta, from source: TaskRecord.Source, at now: Instant,
        seen sight: Sight? = nil
    ) -> Joined {
        var taken = TaskRecord.Taken()
        let joined = joinRecord(&delta, from: source, seen: sight, &taken)
        if joined.isNews { noteChange(taken, of: delta.id, at: now) }
        return joined
    }

    /// Joins a delta into its record, and keeps up what is indexed by dots and births.
    @inline(__always)
    private mutating func joinRecord(
        _ delta: inout TaskDelta, from source: TaskRecord.Source, seen sight: Sight?,
        _ taken: inout TaskRecord.Taken
    ) -> Joined {
        if let sight, sight.fit == .repeated { return .known }
        if let submission = delta.boxedSubmission?.content,
            !PartNames.fits(submission, delta.id) || !RunNames.fits(submission, delta.id)
                || !RankNames.fits(submission, delta.id)
        {
            return .refused
        }
        let next = revision + 1
        let found =
            sight.map { tasks.position(of: delta.id, before: $0.place) }
            ?? tasks.position(of: delta.id)
        if let position = found {
            if configuration.mutation.isOn(.replacesByOlder), let theirs = delta.boxedSubmission {
                tasks.set(TaskRecord(id: delta.id, submission: theirs), for: delta.id)
            }
            tasks.modify(position) {
                let fit = sight?.revision == $0.content.revision ? sight?.fit : nil
                $0.content.take(&delta, from: source, revision: next, fit: fit, &taken)
            }
        } else {
            guard let submission = delta.boxedSubmission, source.isOwn || tasks.count < heldMax
            else {
                return delta.unplaced.isEmpty ? .refused : .unplaced
            }
            var record = TaskRecord(id: delta.id, submission: submission)
            record.content.take(&delta, from: source, revision: next, &taken)
            guard !taken.isUnplaced else { return .unplaced }
            taken.hasGrown = true
            taken.isRecordNew = true
            taken.newBirths = record.births
            taken.oldBirths = []
            record.content.revision = next
            tasks.set(record, for: delta.id)
        }
        guard taken.isNews else { return taken.isUnplaced ? .unplaced : .known }
        revision = next
        note(taken, of: delta.id)
        return taken.hasGrown ? .grown : .named
    }

    private mutating func note(_ taken: TaskRecord.Taken, of id: TaskID) {
        for number in taken.newDots.indices {
            index.set(id, for: taken.newDots[number])
            // On a disk that does not answer, dots gather: what is not claimed comes again.
            guard writes.next.dots.intervalCount < configuration.intervalsMax else { continue }
            writes.next.dots.insert(taken.newDots[number])
        }
        for dot in taken.oldDots { forget(dot, of: id) }
        for birth in taken.newBirths { birthIndex.set(id, for: birth.dot) }
        for birth in taken.oldBirths where birthIndex[birth.dot] == id {
            birthIndex.remove(birth.dot)
        }
    }

    /// Keeps up the next write, the history and the links after a record has changed.
    private mutating func noteChange(_ taken: TaskRecord.Taken, of id: TaskID, at now: Instant) {
        // What has changed since the last write is already named in the next one.
        if taken.revisionBefore <= writes.gatheredFrom { writes.next.changed.append(id) }
        if taken.hasGrown { grown.append(id) }
        let isLinkNew = taken.isRecordNew || taken.isCloseNew || taken.replacedSubmission != nil
        let isIndexed = isLinkNew || taken.hasFolded || taken.replacedCloseTime != nil
        // Two nodes may make the same fold: the second one brings only a dot.
        guard isIndexed || !taken.hasGrown && !parts.isEmpty, let position = tasks.position(of: id)
        else { return }
        if taken.isCloseNew {
            let minutes = runningTime.minutes(at: now)
            tasks.modify(position) { $0.content.endSeenMinutes = minutes }
        }
        let record = tasks[position]
        if record.takesResults {
            for dot in taken.newDots { foldRevisions.insert(dot, at: revision) }
        }
        guard isIndexed else { return }
        if let old = taken.replacedSubmission, !taken.isRecordNew {
            unlink(id, old.content.spec, at: now)
        }
        updateHistory(of: record, after: taken, at: now)
        if isLinkNew { link(record, at: now) } else { refreshParts(after: record, at: now) }
    }

    /// History has the ended tasks and arrays; parts go by rules of their own.
    private mutating func updateHistory(
        of record: TaskRecord, after taken: TaskRecord.Taken, at now: Instant
    ) {
        guard record.content.close != nil else { return }
        if let time = taken.replacedCloseTime { closed.rerank(record, from: time) }
        // The two differ only if somebody has submitted a task under the ID of a part.
        let wasPart = taken.replacedSubmission.map { $0.content.spec.kind.isFolded }
        let wasInHistory = !taken.isCloseNew && !(wasPart ?? record.kind.isFolded)
        if record.kind.isFolded {
            if wasInHistory { closed.remove(record) }
        } else if !wasInHistory {
            closed.add(record, age: .zero, at: now)
            closed.dropStaleTimers(among: tasks)
        }
    }

    /// Has a task's retention count from now, also after a restart.
    mutating func restartRetention(of id: TaskID, at now: Instant) {
        let minutes = runningTime.minutes(at: now)
        guard let position = tasks.position(of: id), tasks[position].endSeenMinutes != minutes
        else { return }
        tasks.modify(position) { $0.content.endSeenMinutes = minutes }
        writes.next.changed.append(id)
    }

    /// Forgets which task a mutation belongs to, unless it is another's.
    private mutating func forget(_ dot: Dot, of id: TaskID) {
        guard index[dot] == id else { return }
        index.remove(dot)
        foldRevisions.remove(dot)
    }

    /// What a first look at a delta finds, before it or its neighbours are joined.
    struct Sight {
        /// Where its task is.
        var place: Tasks.Position
        /// How it fits the record of this revision.
        var fit: TaskRecord.Fit
        var revision: UInt64
    }

    /// So many deltas are looked at before the first of them is joined.
    static let soughtTogetherMax = 128
    /// Fewer are not worth a first look.
    static let soughtTogetherMin = 8

    /// Looks up the tasks of some deltas; `nil` for those that are not here.
    ///
    /// Tasks that change together are anywhere in memory. Each by itself would wait for it several
    /// times; looked at together, one step of all after the other, they wait at the same time.
    mutating func sights(of deltas: ArraySlice<TaskDelta>, isStrict: Bool) -> [Sight?] {
        guard deltas.count >= TaskTable.soughtTogetherMin else { return deltas.map { _ in nil } }
        let places = tasks.positions(of: deltas.map(\.id), guesses: &guesses) {
            // Above the last 62 bits, which are drawn at random, are two that never change.
            $0.value.low << 2
        }
        let revisions = places.map { $0.map { tasks[$0].revision } }
        return places.indices.map { index in
            guard let place = places[index], let revision = revisions[index] else { return nil }
            let fit = tasks[place].content.fit(
                of: deltas[deltas.startIndex + index], isStrict: isStrict)
            return Sight(place: place, fit: fit, revision: revision)
        }
    }

    // MARK: Removing

    /// Joins births that another node says were collected; their records go.
    mutating func learnCollected(_ births: DotSet, _ io: inout TableIO) {
        var ids: [TaskID] = []
        for (origin, interval) in births.subtracting(collected)
        where hasRoom(forCollected: interval, of: origin) {
            issuer.heed(interval.upperBound, of: origin, isBirth: true, &io)
            collected.insert(interval, of: origin)
            writes.next.births.insert(interval, of: origin)
            birthIndex.forEach(in: interval, of: origin) { _, id in
                ids.append(id)
                return true
            }
        }
        drop(ids.compactMap { tasks[$0] }, &io)
    }

    /// Puts a birth into the set of those that are done with.
    mutating func collect(_ birth: BirthDot) {
        collect(birth.sequence...birth.sequence, of: birth.origin.value)
    }

    mutating func collect(_ births: ClosedRange<UInt64>, of origin: UInt64) {
        guard !configuration.mutation.isOn(.forgetsCollected) else { return }
        guard collected.insert(births, of: origin) else { return }
        writes.next.births.insert(births, of: origin)
    }

    /// Takes one record out of the table, unless it is gone; all its births are collected with it.
    mutating func remove(_ record: TaskRecord, _ io: inout TableIO) {
        guard let record = tasks.remove(record.id) else { return }
        if let state = record.countedState { stateCounts[state, default: 0] -= 1 }
        unlink(record.id, record.spec, at: io.now)
        // A part has only one birth, and that is enough to know it by.
        if !record.kind.isFolded {
            closed.remove(record)
            if !configuration.mutation.isOn(.forgetsCollected) { collectedTasks.insert(record.id) }
        }
        for dot in record.dots { forget(dot, of: record.id) }
        for birth in record.births {
            collect(birth)
            if birthIndex[birth.dot] == record.id { birthIndex.remove(birth.dot) }
        }
        collectSkippedRuns(of: record)
        expireRanks(of: record, at: io.now)
        outbox.remove(record.id)
        writes.next.changed.append(record.id)
        // The lock has no entry for a page, and need not remember its birth.
        let births = record.isResultPage ? [] : record.births
        io.emit(.collected(record.id, births: births, attempts: record.attempts.map(\.token)))
    }

    /// Loses a record without a trace, for `TableMutation.readsAbsenceAsRemoval`.
    mutating func lose(_ id: TaskID) { tasks.remove(id) }

    // MARK: Before and after each event

    /// Drops the records that were found on disk though they were collected.
    mutating func dropCollectedAtStart(_ io: inout TableIO) {
        guard !collectedAtStart.isEmpty else { return }
        drop(collectedAtStart.compactMap { tasks[$0] }, &io)
        collectedAtStart = []
    }

    /// Tells what has grown, and gives the disk what has gathered.
    mutating func commit(_ io: inout TableIO) {
        tellGrown(&io)
        writes.commit(tasks, collected: collected, revision: revision, &io)
    }

    /// Takes all changes for written and told, for benchmarks.
    mutating func settle() {
        grown = []
        writes.settle(writes.next.dots, revision: revision)
    }

    /// Reports the records that have grown since the last call.
    mutating func tellGrown(_ io: inout TableIO) {
        guard !grown.isEmpty else { return }
        var told: Set<TaskID> = []
        for id in grown where told.insert(id).inserted {
            if let position = tasks.position(of: id) {
                countState(at: position)
                reviewResults(after: tasks[position], at: io.now)
            }
            io.emit(.changed(id))
        }
        grown = []
    }

    /// Counts a task in the state that it is in now, and no longer in the one before.
    private mutating func countState(at position: Tasks.Position) {
        let state = tasks[position].isListed ? tasks[position].state : nil
        let before = tasks[position].countedState
        guard state != before else { return }
        if let before { stateCounts[before, default: 0] -= 1 }
        if let state { stateCounts[state, default: 0] += 1 }
        tasks.modify(position) { $0.content.countedState = state }
    }

    // MARK: Start

    private mutating func restore(_ image: DurableImage, at now: Instant) {
        runningTime.restore(image)
        var context = DotSet()
        for row in image[.context] {
            do {
                let (set, dots) = try TableRow.read(row)
                if set == .context { context.join(dots) } else { collected.join(dots) }
            } catch {
                damagedRows += 1
            }
        }
        var readable = DotSet()
        for row in image[.task] {
            guard var row = try? TaskRow(decoding: row.value), row.delta.boxedSubmission != nil
            else {
                damagedRows += 1
                continue
            }
            var taken = TaskRecord.Taken()
            let source = TaskRecord.Source(sender: node, isOwn: true)
            _ = joinRecord(&row.delta, from: source, seen: nil, &taken)
            for dot in row.delta.dots { readable.insert(dot) }
            guard row.delta.boxedClose != nil, let position = tasks.position(of: row.delta.id)
            else { continue }
            tasks.modify(position) { $0.content.endSeenMinutes = row.endSeenMinutes }
            runningTime.resume(from: row.endSeenMinutes)
        }
        if damagedRows > 0 {
            // With a record missing, the context would claim what is not there.
            context = readable
        } else {
            // A row holds the effects of all its dots, whatever became of the context's own row.
            context.join(readable)
        }
        for id in tasks.keys {
            if let position = tasks.position(of: id) { countState(at: position) }
        }
        // Only now it is known how much of their retention has passed.
        let records = tasks.values
        for record in records where record.content.close != nil && !record.kind.isFolded {
            closed.add(record, age: runningTime.ran(since: record.endSeenMinutes), at: now)
        }
        for record in records {
            link(record, at: now)
            let isArray = record.spec.array != nil
            if record.births.contains(where: isCollected)
                || isArray && isCollected(array: record.id)
            {
                collectedAtStart.append(record.id)
            }
        }
        for record in records where record.content.close != nil && record.isListed {
            if isAwaited(record) { closed.set(record, isAwaited: true, at: now) }
        }
        noteFolds()
        // All of it is on disk.
        writes.settle(context, revision: revision)
    }
}

import CRDT
import Model

/// Collection: what everybody may forget.
extension TableReplica {
    /// How many tasks one look collects at most, so that none takes long.
    static let collectedAtOnceMax = 8_192

    /// All changes up to this one are on the disks of this node and of every peer in reach.
    ///
    /// A peer whose disk takes nothing in counts as little as a dead one: else it would hold up the
    /// collection everywhere, until the lock has no room for another task. It hears of what was
    /// collected when it is back, as those do.
    private var stableRevision: UInt64 {
        peers.reduce(durableRevision) { stable, peer in
            let knowledge = peerKnowledge[peer] ?? PeerKnowledge()
            return knowledge.isStalled ? stable : min(stable, knowledge.revision)
        }
    }

    /// So many timers of tasks that are gone are not worth a clean-up.
    static let closedSlack = 4_096

    /// Writes down for how long the node has run, now and then while ended tasks wait.
    mutating func keepRunningTime(at now: Instant) {
        guard runningTime.writeDue <= now, closed.endedCount > 0 else { return }
        writes.next.runningMinutes = runningTime.minutes(at: now)
        runningTime.written(at: now)
    }

    /// Drops the closed tasks that are due and that every member in reach is known to have, or takes
    /// in nothing.
    mutating func collectDue(at now: Instant, emit: (TableEffect) -> Void) {
        limitRunHistory(at: now)
        // History leaves a tenth of the table free, so that submissions find room.
        let openCount = tasks.count - closed.endedCount - closed.endedParts.rows
        closed.enforceLimits(
            room: configuration.tasksMax - configuration.tasksMax / 10 - openCount,
            parts: parts.kept, stepsMax: TableReplica.collectedAtOnceMax, at: now)
        closed.dropStaleTimers(among: tasks)
        let stable = stableRevision
        collectParts(stable: stable, at: now, emit: emit)
        for _ in 0..<TableReplica.collectedAtOnceMax {
            guard let id = closed.popTimer(at: now) else { return }
            guard let record = tasks[id], closed.isDue(record, at: now) else { continue }
            if !configuration.mutation.isOn(.collectsNeededParents), dependents.hold(id) {
                continue
            }
            guard record.revision <= stable, hasRoom(forCollected: record.births) else {
                closed.postpone(id, until: now + configuration.repairInterval * 4)
                continue
            }
            drop([record], at: now, emit: emit)
        }
    }

    /// A set of births with too many gaps is not made worse: tasks are kept instead.
    func hasRoom(forCollected births: [BirthDot]) -> Bool {
        births.allSatisfy {
            hasRoom(forCollected: $0.sequence...$0.sequence, of: $0.origin.value)
        }
    }

    private func hasRoom(
        forCollected interval: ClosedRange<UInt64>, of origin: UInt64
    ) -> Bool {
        collected.intervalCount < configuration.intervalsMax
            || collected.touches(interval, of: origin)
    }

    /// Joins births that another node says were collected; their records go.
    mutating func learnCollected(
        _ births: DotSet, at now: Instant, emit: (TableEffect) -> Void
    ) {
        var ids: [TaskID] = []
        for (origin, interval) in births.subtracting(collected)
        where hasRoom(forCollected: interval, of: origin) {
            heed(interval.upperBound, of: origin, isBirth: true, at: now, emit: emit)
            collected.insert(interval, of: origin)
            writes.next.births.insert(interval, of: origin)
            birthIndex.forEach(in: interval, of: origin) { _, id in
                ids.append(id)
                return true
            }
        }
        drop(ids.compactMap { tasks[$0] }, at: now, emit: emit)
    }

    /// A task was collected under a birth that this node never heard of: what it has of it is another
    /// submission of the same.
    mutating func collectedElsewhere(_ id: TaskID, at now: Instant, emit: (TableEffect) -> Void) {
        guard let record = tasks[id], hasRoom(forCollected: record.births) else { return }
        guard !awaitsSkippedRuns(record) else { return }
        drop([record], at: now, emit: emit)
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

    /// Drops records: an array with its parts, a chunk after its result is kept.
    mutating func drop(_ records: [TaskRecord], at now: Instant, emit: (TableEffect) -> Void) {
        var chunks: [TaskID: [TaskRecord]] = [:]
        for record in records {
            if let chunk = record.spec.chunk {
                chunks[chunk.array, default: []].append(record)
                continue
            }
            if record.spec.array != nil { dropParts(of: record.id, at: now, emit: emit) }
            remove(record, at: now, emit: emit)
        }
        for (array, rows) in chunks.sorted(by: { $0.key < $1.key }) {
            drop(chunks: rows, of: array, at: now, emit: emit)
        }
    }

    /// Takes one record out of the table, unless it is gone; all its births are collected with it.
    mutating func remove(_ record: TaskRecord, at now: Instant, emit: (TableEffect) -> Void) {
        guard let record = tasks.remove(record.id) else { return }
        uncount(record.countedState)
        unlink(record.id, record.spec, at: now)
        // A part has only one birth, and that is enough to know it by.
        if !record.isPart {
            closed.remove(record)
            if !configuration.mutation.isOn(.forgetsCollected) { collectedTasks.insert(record.id) }
        }
        for dot in record.dots { forget(dot, of: record.id) }
        for birth in record.births {
            collect(birth)
            if birthIndex[birth.dot] == record.id { birthIndex.remove(birth.dot) }
        }
        collectSkippedRuns(of: record)
        outbox.remove(record.id)
        writes.next.changed.append(record.id)
        // The lock has no entry for a page, and need not remember its birth.
        let births = record.isResultPage ? [] : record.births
        emit(.collected(record.id, births: births, attempts: record.attempts.map(\.token)))
    }
}

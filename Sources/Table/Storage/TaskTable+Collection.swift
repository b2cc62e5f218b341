import CRDT
import Model

/// Garbage collection of ended tasks.
extension TaskTable {
    /// Stale timers of removed tasks are purged only above this count.
    static let closedSlack = 4_096

    /// Periodically persists the node's running time, while the table has ended tasks.
    mutating func keepRunningTime(at now: Instant) {
        guard runningTime.writeDue <= now, closed.endedCount > 0 else { return }
        writes.next.runningMinutes = runningTime.minutes(at: now)
        runningTime.written(at: now)
    }

    /// Collects about `count` tasks that are due, if all peers have their last change.
    ///
    /// `stable` is the latest revision that all peers have, not counting unreachable or stalled
    /// peers.
    ///
    /// - Returns: How many rows that has touched, and whether more may be due.
    mutating func collectDue(stable: UInt64, atMost count: Int, _ io: inout TableIO) -> (
        cost: Int, isMore: Bool
    ) {
        limitRunHistory(at: io.now)
        // Ended tasks must leave a tenth of the table free for new submissions.
        let openCount = tasks.count - closed.endedCount - closed.endedParts.rows
        let isOverLimit = closed.enforceLimits(
            room: configuration.tasksMax - configuration.tasksMax / 10 - openCount,
            tasksMax: configuration.tasksMax, parts: parts.kept, stepsMax: count, at: io.now)
        closed.dropStaleTimers(amongCount: tasks.count)
        let before = tasks.count
        var looks = collectParts(stable: stable, atMost: count, &io)
        while max(looks, before - tasks.count) < count, let id = closed.popTimer(at: io.now) {
            looks += 1
            collectIfDue(id, stable: stable, &io)
        }
        let cost = max(looks, before - tasks.count)
        return (isOverLimit ? max(cost, count) : cost, isOverLimit || cost >= count)
    }

    private mutating func collectIfDue(_ id: TaskID, stable: UInt64, _ io: inout TableIO) {
        guard let record = tasks[id], closed.isDue(record, at: io.now), !isKeptForTask(record)
        else { return }
        if !configuration.mutation.isOn(.collectsNeededParents), dependents.hold(id) { return }
        if holds(continued: record) { return }
        guard record.revision <= stable, hasRoom(forCollected: record.births), !untold.contains(id)
        else { return closed.postpone(id, until: io.now + configuration.repairInterval * 4) }
        if let lapse = closed.lapse(of: record) { io.emit(.resultsLapsed(id, lapse)) }
        drop([record], &io)
    }

    /// Whether records that are due may wait until all peers are known to have them.
    func awaitsPeers(_ io: TableIO) -> Bool {
        // A round of collection looks at a postponed task within two intervals of its time.
        let slack = io.configuration.repairInterval * 2
        return parts.hasFolded || closed.postponedUntil.map { io.now < $0 + slack } == true
    }

    /// Whether a record's task is collected.
    func isObsolete(_ record: TaskRecord) -> Bool {
        record.births.contains(where: isCollected)
            || record.spec.array != nil && isCollected(array: record.id)
    }

    /// Drops about `count` obsolete records; returns how many rows that has touched.
    mutating func dropObsolete(atMost count: Int, _ io: inout TableIO) -> Int {
        var (records, looks): ([TaskRecord], _) = ([], 0)
        // An array may take many parts with it, so it ends the batch.
        while looks < count, records.last?.spec.array == nil, let id = obsolete.popFirst() {
            looks += 1
            if let record = tasks[id], isObsolete(record) { records.append(record) }
        }
        if obsolete.isEmpty { obsolete = [] }
        let before = tasks.count
        drop(records, &io)
        return max(looks, before - tasks.count)
    }

    /// Whether the set of collected dots has room for `births`; if not, their task is kept.
    func hasRoom(forCollected births: [BirthDot]) -> Bool {
        births.allSatisfy {
            hasRoom(forCollected: $0.sequence...$0.sequence, of: $0.origin.value)
        }
    }

    func hasRoom(forCollected interval: ClosedRange<UInt64>, of origin: UInt64) -> Bool {
        collected.intervalCount < configuration.intervalsMax
            || collected.touches(interval, of: origin)
    }

    /// Drops a task that another node has collected, when that node knew the task by a birth dot
    /// that this node lacks.
    mutating func collectedElsewhere(_ id: TaskID, _ io: inout TableIO) {
        guard let record = tasks[id], hasRoom(forCollected: record.births) else { return }
        guard !awaitsSkippedRuns(record) else { return }
        drop([record], &io)
    }

    /// Drops records, including the chunks and result pages of any array among them.
    ///
    /// A chunk's result is folded into its array before the chunk is dropped.
    mutating func drop(_ records: [TaskRecord], _ io: inout TableIO) {
        var chunks: [TaskID: [TaskRecord]] = [:]
        for record in records {
            if let chunk = record.spec.chunk {
                chunks[chunk.array, default: []].append(record)
                continue
            }
            if record.spec.array != nil { dropParts(of: record.id, &io) }
            remove(record, &io)
        }
        for (array, rows) in chunks.sorted(by: { $0.key < $1.key }) {
            drop(chunks: rows, of: array, &io)
        }
    }
}

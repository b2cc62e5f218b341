import CRDT
import Model

/// Collection: what everybody may forget.
extension TaskTable {
    /// How many tasks one look collects at most, so that none takes long.
    static let collectedAtOnceMax = 8_192

    /// So many timers of tasks that are gone are not worth a clean-up.
    static let closedSlack = 4_096

    /// Writes down for how long the node has run, now and then while ended tasks wait.
    mutating func keepRunningTime(at now: Instant) {
        guard runningTime.writeDue <= now, closed.endedCount > 0 else { return }
        writes.next.runningMinutes = runningTime.minutes(at: now)
        runningTime.written(at: now)
    }

    /// Drops the closed tasks that are due and that every member in reach is known to have, or takes
    /// in nothing: those whose revision is not after `stable`.
    mutating func collectDue(stable: UInt64, _ io: inout TableIO) {
        limitRunHistory(at: io.now)
        // History leaves a tenth of the table free, so that submissions find room.
        let openCount = tasks.count - closed.endedCount - closed.endedParts.rows
        closed.enforceLimits(
            room: configuration.tasksMax - configuration.tasksMax / 10 - openCount,
            tasksMax: configuration.tasksMax, parts: parts.kept,
            stepsMax: TaskTable.collectedAtOnceMax, at: io.now)
        closed.dropStaleTimers(among: tasks)
        collectParts(stable: stable, &io)
        for _ in 0..<TaskTable.collectedAtOnceMax {
            guard let id = closed.popTimer(at: io.now) else { return }
            guard let record = tasks[id], closed.isDue(record, at: io.now), !isKeptForTask(record)
            else { continue }
            if !configuration.mutation.isOn(.collectsNeededParents), dependents.hold(id) {
                continue
            }
            guard record.revision <= stable, hasRoom(forCollected: record.births) else {
                closed.postpone(id, until: io.now + configuration.repairInterval * 4)
                continue
            }
            if let lapse = closed.lapse(of: record) { io.emit(.resultsLapsed(id, lapse)) }
            drop([record], &io)
        }
    }

    /// A set of births with too many gaps is not made worse: tasks are kept instead.
    func hasRoom(forCollected births: [BirthDot]) -> Bool {
        births.allSatisfy {
            hasRoom(forCollected: $0.sequence...$0.sequence, of: $0.origin.value)
        }
    }

    func hasRoom(forCollected interval: ClosedRange<UInt64>, of origin: UInt64) -> Bool {
        collected.intervalCount < configuration.intervalsMax
            || collected.touches(interval, of: origin)
    }

    /// A task was collected under a birth that this node never heard of: what it has of it is another
    /// submission of the same.
    mutating func collectedElsewhere(_ id: TaskID, _ io: inout TableIO) {
        guard let record = tasks[id], hasRoom(forCollected: record.births) else { return }
        guard !awaitsSkippedRuns(record) else { return }
        drop([record], &io)
    }

    /// Drops records: an array with its parts, a chunk after its result is kept.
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

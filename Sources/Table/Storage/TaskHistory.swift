import CRDT
import Model

/// Decides when each ended task may be collected: when its retention is over, or earlier to keep
/// within `HistoryLimits`.
///
/// Ages are measured on this node's monotonic clock. The recorded close time only ranks the tasks.
/// It is the same on all nodes, so all remove the same ones: collection spreads, and with an order
/// of each node's own the cluster would keep only what every node happens to keep.
struct TaskHistory: Sendable {
    /// A task's place in the order from oldest to newest.
    struct Rank: Comparable, Sendable {
        var closed: WallTime
        var id: TaskID

        static let lowest = Rank(
            closed: WallTime(milliseconds: .min), id: TaskID(Wide128(high: 0, low: 0)))

        static func < (left: Rank, right: Rank) -> Bool {
            left.closed == right.closed ? left.id < right.id : left.closed < right.closed
        }
    }

    private struct Entry: Fingerprinted, Sendable {
        /// Until when no limit removes the task; not after `expires`.
        var safeUntil: Instant
        /// When its retention is over.
        var expires: Instant
        var lockSizeBytes: Int

        /// The map is used only for its order.
        var fingerprint: UInt64 { 0 }

        func nextCheck(after now: Instant) -> Instant { safeUntil > now ? safeUntil : expires }
    }

    /// An array's place in the order in which pages make room; a retention of its own comes last.
    private struct PagedRank: Comparable, Sendable {
        var isRetained: Bool
        var rank: Rank

        static func < (left: PagedRank, right: PagedRank) -> Bool {
            left.isRetained == right.isRetained ? left.rank < right.rank : right.isRetained
        }
    }

    private let retention: Duration
    private let limits: HistoryLimits
    /// The tasks within the limits, without and with a retention of their own.
    ///
    /// An ended task that is in neither is over a limit, and goes when its timer fires.
    private var ordinary = RangedMap<Rank, Entry>()
    private var retained = RangedMap<Rank, Entry>()
    /// The arrays among them that have result pages.
    private var paged = RangedMap<PagedRank, Entry>()
    /// What the tasks of both maps take in the lock's table, and all that their parts take.
    private var used = PartCost()
    /// What the kept parts of each ended array take.
    private var charges: [TaskID: PartCost] = [:]
    private var timers = TimerHeap<TaskID>()
    /// How many tasks of the table have ended.
    private(set) var endedCount = 0
    /// About how many bytes they take in the lock's table, without their parts.
    private(set) var endedLockSizeBytes = 0
    /// What their kept parts take.
    private(set) var endedParts = PartCost()

    init(retention: Duration, limits: HistoryLimits) {
        self.retention = retention
        self.limits = limits
    }

    // MARK: Changes of the table

    /// Adds a task that ended `age` ago.
    mutating func add(_ record: TaskRecord, age: Duration, at now: Instant) {
        guard let close = record.close else { return }
        let retention = record.spec.retention ?? retention
        let entry = Entry(
            safeUntil: now + max(min(retention, limits.keptAtLeast) - age, .zero),
            expires: now + max(retention - age, .zero),
            lockSizeBytes: close.lockSizeBytes)
        endedCount += 1
        endedLockSizeBytes += close.lockSizeBytes
        insert(entry, for: record)
        timers.insert(record.id, due: entry.nextCheck(after: now))
    }

    /// Ranks a task again after its close time has changed: two leaders may each record one.
    mutating func rerank(_ record: TaskRecord, from closed: WallTime) {
        if let entry = take(Rank(closed: closed, id: record.id)) { insert(entry, for: record) }
    }

    /// Sets what the kept parts of an array take; nothing happens unless it has ended.
    mutating func charge(_ parts: PartCost, to array: TaskRecord) {
        let before = charges[array.id] ?? PartCost()
        guard parts != before, let closed = array.closed, !array.kind.isFolded else { return }
        let entry = take(Rank(closed: closed, id: array.id))
        endedParts -= before
        endedParts += parts
        charges[array.id] = parts == PartCost() ? nil : parts
        if let entry { insert(entry, for: array) }
    }

    /// Forgets a task that has left the table; its timer stays until it fires or is cleaned up.
    mutating func remove(_ record: TaskRecord) {
        guard let close = record.close else { return }
        endedCount -= 1
        // After a recovery of the lock, the close may not be the one that was added.
        endedLockSizeBytes = endedCount == 0 ? 0 : endedLockSizeBytes - close.lockSizeBytes
        _ = take(Rank(closed: close.time, id: record.id))
        if let parts = charges.removeValue(forKey: record.id) { endedParts -= parts }
    }

    /// Drops the timers of tasks that other nodes have collected, once they outnumber the rest.
    mutating func dropStaleTimers(among tasks: TaskTable.Tasks) {
        guard timers.count > 2 * tasks.count + TaskTable.closedSlack else { return }
        timers.keep { tasks.position(of: $0) != nil }
    }

    // MARK: Collection

    /// Marks the oldest tasks for collection until the rest is within the limits.
    ///
    /// - Parameters:
    ///   - room: How many ended tasks, and kept parts of them, the table has room for.
    ///   - parts: What the kept parts of all arrays take, ended or not.
    ///   - stepsMax: How many tasks to mark at most; the next call goes on.
    ///   - now: The present time.
    mutating func enforceLimits(room: Int, parts: PartCost, stepsMax: Int, at now: Instant) {
        var open = parts
        open -= endedParts
        for _ in 0..<stepsMax {
            guard let rank = nextOverLimit(room: room, open: open) else { return }
            evict(rank, at: now)
        }
    }

    /// Marks a task for collection, unless it is marked already.
    mutating func evict(_ rank: Rank, at now: Instant) {
        // Otherwise its timer is already set for the time when it stops being safe.
        if let entry = take(rank), entry.safeUntil <= now { timers.insert(rank.id, due: now) }
    }

    /// Takes the next timer that has fired; ask `isDue` what it means.
    mutating func popTimer(at now: Instant) -> TaskID? { timers.popDue(at: now) }

    /// Whether a task whose timer has fired may be collected; if not, sets its next timer.
    mutating func isDue(_ record: TaskRecord, at now: Instant) -> Bool {
        guard let closed = record.closed else { return false }
        let rank = Rank(closed: closed, id: record.id)
        guard let entry = ordinary[rank] ?? retained[rank], entry.expires > now else { return true }
        timers.insert(record.id, due: entry.nextCheck(after: now))
        return false
    }

    /// Sets another timer for a task that is due but cannot be collected yet.
    mutating func postpone(_ id: TaskID, until time: Instant) { timers.insert(id, due: time) }

    /// How many timers are set.
    var count: Int { timers.count }

    // MARK: Ranking

    /// The next task to mark; `open` is what the kept parts of arrays take that have not ended.
    private func nextOverLimit(room: Int, open: PartCost) -> Rank? {
        if used.pageSizeBytes + open.pageSizeBytes > limits.pageSizeBytesMax,
            let array = first(in: paged, from: PagedRank(isRetained: false, rank: .lowest))
        {
            return array.rank
        }
        let isLockShort = used.lockSizeBytes + open.lockSizeBytes > limits.lockSizeBytesMax
        let countMax = min(limits.countMax ?? .max, room - retained.count - used.rows)
        guard isLockShort || ordinary.count > countMax else { return nil }
        return first(in: ordinary, from: .lowest)
            ?? (isLockShort ? first(in: retained, from: .lowest) : nil)
    }

    private func first<Key>(in map: RangedMap<Key, Entry>, from lowest: Key) -> Key? {
        var found: Key?
        map.forEach(from: lowest, to: nil) { rank, _ in
            found = rank
            return false
        }
        return found
    }

    private mutating func insert(_ entry: Entry, for record: TaskRecord) {
        guard let closed = record.closed else { return }
        let rank = Rank(closed: closed, id: record.id)
        // What goes with its owner displaces no other task.
        let isRetained = record.spec.retention != nil || !record.kind.standsForItself
        let replaced = isRetained ? retained.set(entry, for: rank) : ordinary.set(entry, for: rank)
        used.lockSizeBytes += entry.lockSizeBytes - (replaced?.lockSizeBytes ?? 0)
        guard replaced == nil, let parts = charges[record.id] else { return }
        used += parts
        if parts.pageSizeBytes > 0 {
            paged.set(entry, for: PagedRank(isRetained: isRetained, rank: rank))
        }
    }

    private mutating func take(_ rank: Rank) -> Entry? {
        guard let entry = ordinary.remove(rank) ?? retained.remove(rank) else { return nil }
        used.lockSizeBytes -= entry.lockSizeBytes
        guard let parts = charges[rank.id] else { return entry }
        used -= parts
        for isRetained in [false, true] {
            paged.remove(PagedRank(isRetained: isRetained, rank: rank))
        }
        return entry
    }
}

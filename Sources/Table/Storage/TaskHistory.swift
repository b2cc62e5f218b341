import CRDT
import Model

/// Decides when each ended task may be collected: after its retention, or earlier to keep within
/// `HistoryLimits`.
///
/// A task's age is measured on the local monotonic clock, but tasks are ordered by their replicated
/// close time. All nodes must pick the same tasks, because a task that one node collects is removed
/// everywhere.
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
        /// When the task's retention period started.
        var start: Instant
        /// When the task stops being exempt from history limits; no later than `expires`.
        var safeUntil: Instant
        /// When the task's retention period ends.
        var expires: Instant
        var lockSizeBytes: Int

        /// Always 0: `RangedMap` requires a fingerprint, but history maps are never compared.
        var fingerprint: UInt64 { 0 }

        func nextCheck(after now: Instant) -> Instant { safeUntil > now ? safeUntil : expires }
    }

    /// The classes of ended tasks, in the order in which they are collected when the history
    /// exceeds its limits.
    private enum Tier: Int, CaseIterable, Sendable {
        case ordinary
        /// Tasks with their own retention, and ranks, which are collected with their task.
        case retained
        /// Tasks with results that their owner may still fetch.
        case awaited
        case awaitedAndRetained
    }

    /// An array's position in the order of removal when result pages exceed their limit.
    private struct PagedRank: Comparable, Sendable {
        var tier: Tier
        var rank: Rank

        static func < (left: PagedRank, right: PagedRank) -> Bool {
            left.tier == right.tier
                ? left.rank < right.rank : left.tier.rawValue < right.tier.rawValue
        }
    }

    /// Tasks with unfetched results are not collected to meet a history limit while they use less
    /// than 1/`awaitedShare` of that limit.
    ///
    /// Collecting them would lose results and free little, and the excess may be due to unfinished
    /// tasks.
    private static let awaitedShare = 10

    private let retention: Duration
    private let limits: HistoryLimits
    /// The ended tasks within the history limits, indexed by the raw value of their `Tier`.
    ///
    /// An ended task in no tier is over a limit, and is collected when its timer fires.
    private var tiers = Tier.allCases.map { _ in RangedMap<Rank, Entry>() }
    /// The ended arrays that have result pages and are within the history limits.
    private var paged = RangedMap<PagedRank, Entry>()
    /// The ended tasks with unfetched results, even if over a limit.
    private(set) var awaited: Set<TaskID> = []
    /// The storage cost of ended tasks within the history limits: lock entries, chunks and pages.
    private var used = PartCost()
    /// The part of the storage cost `used` that is due to tasks with unfetched results.
    private var usedByAwaited = PartCost()
    /// The storage cost of each ended array's kept chunks and pages.
    private var charges: [TaskID: PartCost] = [:]
    private var timers = TimerHeap<TaskID>()
    /// When the task that was postponed last is due again; `nil` before the first.
    private(set) var postponedUntil: Instant?
    /// The tasks that have left the table since stale timers were last dropped.
    private var removed: Set<TaskID> = []
    /// How many tasks of the table have ended.
    private(set) var endedCount = 0
    /// About how many bytes ended tasks take in the lock's table, excluding arrays' chunks.
    private(set) var endedLockSizeBytes = 0
    /// The storage cost of all ended arrays' kept chunks and pages.
    private(set) var endedParts = PartCost()

    init(retention: Duration, limits: HistoryLimits) {
        self.retention = retention
        self.limits = limits
    }

    // MARK: Changes of the table

    /// Adds a task that ended `age` ago.
    mutating func add(_ record: TaskRecord, age: Duration, at now: Instant) {
        guard let close = record.close else { return }
        let entry = entry(for: record, since: now - age, at: now)
        endedCount += 1
        removed.remove(record.id)
        endedLockSizeBytes += close.lockSizeBytes
        insert(entry, for: record)
        timers.insert(record.id, due: entry.nextCheck(after: now))
    }

    /// Sets whether an ended task has unfetched results; returns whether its retention restarts.
    @discardableResult
    mutating func set(_ record: TaskRecord, isAwaited: Bool, at now: Instant) -> Bool {
        guard let closed = record.closed, isAwaited != awaited.contains(record.id) else {
            return false
        }
        let old = take(Rank(closed: closed, id: record.id))
        if isAwaited { awaited.insert(record.id) } else { awaited.remove(record.id) }
        // Results that arrive late, as an array's can, cancel the task's pending collection.
        guard old != nil || isAwaited && record.spec.owningSchedule == nil else { return false }
        let restartsRetention = !isAwaited && awaitedRetention(of: record) != nil
        let entry = entry(for: record, since: restartsRetention ? now : old?.start ?? now, at: now)
        insert(entry, for: record)
        // Set a timer unless the existing one fires early enough.
        if old.map({ restartsRetention && $0.safeUntil <= now }) ?? true {
            timers.insert(record.id, due: entry.nextCheck(after: now))
        }
        return restartsRetention
    }

    /// Re-sorts a task whose close time has changed, as when two leaders each closed it.
    mutating func rerank(_ record: TaskRecord, from closed: WallTime) {
        if let entry = take(Rank(closed: closed, id: record.id)) { insert(entry, for: record) }
    }

    /// Sets the storage cost of an ended array's kept chunks and pages; ignores an open array.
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
        // Reset the sum when no ended task is left, since it drifts if a lock recovery replaces a
        // task's close.
        endedLockSizeBytes = endedCount == 0 ? 0 : endedLockSizeBytes - close.lockSizeBytes
        _ = take(Rank(closed: close.time, id: record.id))
        awaited.remove(record.id)
        removed.insert(record.id)
        if let parts = charges.removeValue(forKey: record.id) { endedParts -= parts }
    }

    /// Drops the timers of removed tasks, once they outnumber the live ones.
    mutating func dropStaleTimers(amongCount count: Int) {
        guard !removed.isEmpty, max(timers.count, removed.count) > 2 * count + TaskTable.closedSlack
        else { return }
        timers.keep { [removed] in !removed.contains($0) }
        removed = []
    }

    // MARK: Collection

    /// Marks the oldest tasks for collection until the rest is within the limits.
    ///
    /// - Parameters:
    ///   - room: How many ended tasks, and kept parts of them, the table has room for.
    ///   - tasksMax: The most records that the table may hold.
    ///   - parts: The cost of the kept parts of all arrays, ended or not.
    ///   - stepsMax: How many tasks to mark at most; the next call goes on.
    ///   - now: The present time.
    /// - Returns: Whether more tasks may be over a limit.
    mutating func enforceLimits(
        room: Int, tasksMax: Int, parts: PartCost, stepsMax: Int, at now: Instant
    ) -> Bool {
        var open = parts
        open -= endedParts
        for _ in 0..<stepsMax {
            guard let rank = nextOverLimit(room: room, tasksMax: tasksMax, open: open) else {
                return false
            }
            evict(rank, at: now)
        }
        return true
    }

    /// Marks a task for collection, unless it is marked already.
    mutating func evict(_ rank: Rank, at now: Instant) {
        // A task that is still exempt from history limits already has a timer for `safeUntil`.
        if let entry = take(rank), entry.safeUntil <= now { timers.insert(rank.id, due: now) }
    }

    /// Pops the next expired timer; `isDue` then decides whether to collect its task.
    mutating func popTimer(at now: Instant) -> TaskID? { timers.popDue(at: now) }

    /// Whether a task whose timer has fired may be collected; if not, sets its next timer.
    mutating func isDue(_ record: TaskRecord, at now: Instant) -> Bool {
        guard record.closed != nil else { return false }
        guard let entry = entry(of: record), entry.expires > now else { return true }
        timers.insert(record.id, due: entry.nextCheck(after: now))
        return false
    }

    /// Sets another timer for a task that is due but cannot be collected yet.
    mutating func postpone(_ id: TaskID, until time: Instant) {
        timers.insert(id, due: time)
        postponedUntil = time
    }

    /// How many timers are set.
    var count: Int { timers.count }

    // MARK: Awaited results

    /// The retention of a task without unfetched results; a log that is the only result stays as long as those.
    func retention(of record: TaskRecord) -> Duration {
        record.spec.retention ?? (record.hasOnlyPrinted ? limits.awaitedRetention : nil)
            ?? retention
    }

    /// The retention of a task with unfetched results; `nil` if the normal one applies.
    func awaitedRetention(of record: TaskRecord) -> Duration? {
        record.spec.retention == nil ? limits.awaitedRetention : nil
    }

    /// Why a task is collected despite unfetched results; `nil` if it has none.
    func lapse(of record: TaskRecord) -> ResultLapse? {
        guard awaited.contains(record.id) else { return nil }
        if entry(of: record) != nil { return .expired }
        return record.spec.owningSchedule == nil ? .fullHistory : .newerRuns
    }

    /// The oldest tasks with unfetched results that are in the last tenth of their retention.
    ///
    /// Tasks with their own retention are left out: their submitter chose the time.
    func expiring(atMost count: Int, at now: Instant) -> [TaskID] {
        var found: [TaskID] = []
        self[.awaited].forEach(from: .lowest, to: nil) { rank, entry in
            guard entry.expires - now < (entry.expires - entry.start) / 10 else { return false }
            found.append(rank.id)
            return found.count < count
        }
        return found
    }

    /// Whether tasks with unfetched results use over 80 % of the limit on the lock's size, the
    /// table's records or the result pages' memory.
    func isCrowded(tasksMax: Int) -> Bool {
        usedByAwaited.lockSizeBytes > limits.lockSizeBytesMax / 5 * 4
            || usedByAwaited.pageSizeBytes > limits.pageSizeBytesMax / 5 * 4
            || awaitedRows > tasksMax / 5 * 4
    }

    // MARK: Ranking

    private subscript(tier: Tier) -> RangedMap<Rank, Entry> { tiers[tier.rawValue] }

    private var awaitedRows: Int {
        self[.awaited].count + self[.awaitedAndRetained].count + usedByAwaited.rows
    }

    /// The next task to mark for collection; `open` is the cost of open arrays' chunks and pages.
    private func nextOverLimit(room: Int, tasksMax: Int, open: PartCost) -> Rank? {
        let share = TaskHistory.awaitedShare
        if used.pageSizeBytes + open.pageSizeBytes > limits.pageSizeBytesMax,
            used.pageSizeBytes > usedByAwaited.pageSizeBytes
                || used.pageSizeBytes > limits.pageSizeBytesMax / share,
            let array = first(in: paged, from: PagedRank(tier: .ordinary, rank: .lowest))
        {
            return array.rank
        }
        let isLockShort = used.lockSizeBytes + open.lockSizeBytes > limits.lockSizeBytesMax
        let isTableShort = tiers.reduce(used.rows) { $0 + $1.count } > room
        let yieldsLock = isLockShort && used.lockSizeBytes > limits.lockSizeBytesMax / share
        for tier in Tier.allCases {
            let isOver =
                switch tier {
                case .ordinary:
                    isLockShort || isTableShort || self[tier].count > limits.countMax ?? .max
                case .retained: isLockShort
                case .awaited: yieldsLock || isTableShort && awaitedRows > tasksMax / share
                case .awaitedAndRetained: yieldsLock
                }
            if isOver, let rank = first(in: self[tier], from: .lowest) { return rank }
        }
        return nil
    }

    private func first<Key>(in map: RangedMap<Key, Entry>, from lowest: Key) -> Key? {
        var found: Key?
        map.forEach(from: lowest, to: nil) { rank, _ in
            found = rank
            return false
        }
        return found
    }

    private func entry(for record: TaskRecord, since start: Instant, at now: Instant) -> Entry {
        let long = awaited.contains(record.id) ? awaitedRetention(of: record) : nil
        let retention = long ?? retention(of: record)
        return Entry(
            start: start, safeUntil: max(start + min(retention, limits.keptAtLeast), now),
            expires: max(start + retention, now), lockSizeBytes: record.lockSizeBytesWithRanks)
    }

    private func entry(of record: TaskRecord) -> Entry? {
        guard let closed = record.closed else { return nil }
        return tiers.lazy.compactMap { $0[Rank(closed: closed, id: record.id)] }.first
    }

    private mutating func insert(_ entry: Entry, for record: TaskRecord) {
        guard let closed = record.closed else { return }
        let rank = Rank(closed: closed, id: record.id)
        _ = take(rank)
        // A rank is collected with its task. Put it in the `retained` tier, so that it does not
        // push other tasks over the count limit.
        let isRetained = record.spec.retention != nil || !record.kind.standsForItself
        let tier: Tier =
            if awaited.contains(record.id) {
                isRetained ? .awaitedAndRetained : .awaited
            } else {
                isRetained ? .retained : .ordinary
            }
        tiers[tier.rawValue].set(entry, for: rank)
        let cost = cost(of: entry, rank)
        used += cost
        if awaited.contains(rank.id) { usedByAwaited += cost }
        if cost.pageSizeBytes > 0 { paged.set(entry, for: PagedRank(tier: tier, rank: rank)) }
    }

    private mutating func take(_ rank: Rank) -> Entry? {
        for tier in Tier.allCases {
            guard let entry = tiers[tier.rawValue].remove(rank) else { continue }
            let cost = cost(of: entry, rank)
            used -= cost
            if awaited.contains(rank.id) { usedByAwaited -= cost }
            if cost.pageSizeBytes > 0 { paged.remove(PagedRank(tier: tier, rank: rank)) }
            return entry
        }
        return nil
    }

    private func cost(of entry: Entry, _ rank: Rank) -> PartCost {
        var cost = charges[rank.id] ?? PartCost()
        cost.lockSizeBytes += entry.lockSizeBytes
        return cost
    }
}

package import Model

/// Knows the file trees on this node's disk, and decides which ones to drop.
///
/// A tree that no task names is dropped after a grace period, which is short for an old
/// checkpoint. When the store is nearly full, the
/// order is: such trees, then inputs of ended tasks, then the oldest outputs and logs.
package struct TreeRetention: Sendable {
    private struct Entry: Sendable {
        let stored: StoredTree
        /// When the tree was last stored, or promised to a client or a peer.
        var promised: Instant
        /// Whether it is an old checkpoint that nobody has asked for since.
        var isSuperseded = false
    }

    /// Eviction starts above this share of the budget, so that uploads still find room.
    private static let highPercent: UInt64 = 90
    /// Eviction ends at this share.
    private static let lowPercent: UInt64 = 80
    /// Repair fills the store up to this share only, so it never causes an eviction.
    private static let sparePercent: UInt64 = 75
    /// How many trees one sweep drops.
    private static let droppedMax = 4_096

    private let timing: BlobTiming
    private var trees: [BlobDigest: Entry] = [:]
    /// Since when no task has named each of these stored trees.
    private var unnamed: [BlobDigest: Instant] = [:]
    /// What those of the trees hold that a task has described.
    package private(set) var samples = StoredSamples()
    /// The space that the trees take.
    package private(set) var usedBytes: UInt64 = 0
    /// The space that they may take; `nil` until the store has said.
    package private(set) var budgetBytes: UInt64?
    /// Whether the store has reported its usage since the last drop.
    private var isUsageCurrent = true
    /// Since when the node has held a lease without a break, and so has been in touch with the cluster.
    private var inTouchSince: Instant?
    /// Whether the task table has been equal to a peer's since then.
    private var hasTableAgreed = false
    private var alarm = Alarm(.sweep)

    init(timing: BlobTiming) {
        self.timing = timing
    }

    // MARK: Queries

    /// How many trees are stored.
    package var count: Int { trees.count }

    /// The stored trees, in no particular order.
    var digests: some Sequence<BlobDigest> { trees.keys }

    package subscript(tree: BlobDigest) -> StoredTree? { trees[tree]?.stored }

    /// Whether this much more can be stored without coming near an eviction.
    func hasSpareRoom(for bytes: UInt64) -> Bool {
        let limit = share(TreeRetention.sparePercent)
        return usedBytes <= limit && bytes <= limit - usedBytes
    }

    private var isNearlyFull: Bool { usedBytes > share(TreeRetention.highPercent) }

    private func share(_ percent: UInt64) -> UInt64 {
        budgetBytes.map { $0 / 100 * percent + $0 % 100 * percent / 100 } ?? .max
    }

    // MARK: Events

    /// A tree is on disk; its grace period starts again.
    mutating func add(_ tree: StoredTree, isNamed: Bool, at now: Instant) -> [Action] {
        trees[tree.digest] = Entry(stored: tree, promised: now)
        return setNamed(tree.digest, isNamed, at: now)
    }

    /// A tree is no longer on disk.
    mutating func remove(_ tree: BlobDigest) {
        trees[tree] = nil
        unnamed[tree] = nil
        samples.remove(tree)
    }

    /// A task has a sketch of a tree, which may be on disk.
    mutating func describe(_ sketch: TreeSketch) {
        if trees[sketch.tree] != nil { samples.add(sketch) }
    }

    /// A client or a peer counts on a stored tree; its grace period starts again.
    mutating func promise(_ tree: BlobDigest, at now: Instant) {
        trees[tree]?.promised = now
        trees[tree]?.isSuperseded = false
    }

    /// A tree was a checkpoint, so no task that names it is likely to be on its way.
    mutating func supersede(_ tree: BlobDigest, at now: Instant) -> [Action] {
        guard unnamed[tree] != nil else { return [] }
        trees[tree]?.isSuperseded = true
        return alarm.set(now + timing.supersededGrace)
    }

    /// The table has begun or ceased to name a tree.
    mutating func setNamed(_ tree: BlobDigest, _ isNamed: Bool, at now: Instant) -> [Action] {
        guard trees[tree] != nil else { return [] }
        unnamed[tree] = isNamed ? nil : now
        trees[tree]?.isSuperseded = false
        return isNamed ? [] : alarm.set(now + timing.evictionGrace)
    }

    /// The store reports how full it is.
    mutating func usage(usedBytes: UInt64, budgetBytes: UInt64, at now: Instant) -> [Action] {
        self.usedBytes = usedBytes
        self.budgetBytes = budgetBytes
        isUsageCurrent = true
        // The delay lets an earlier drop take effect, so that not more is evicted than necessary.
        return isNearlyFull ? alarm.set(now + timing.repairDelay) : []
    }

    /// The node has got a lease, or has lost it.
    mutating func setInTouch(_ isInTouch: Bool, at now: Instant) {
        inTouchSince = isInTouch ? inTouchSince ?? now : nil
        if !isInTouch { hasTableAgreed = false }
    }

    /// A peer's task table is equal to this node's.
    mutating func tableAgreed() { hasTableAgreed = true }

    /// Chooses the trees to drop, and forgets them; `isInUse` protects those that are being copied.
    mutating func sweep(
        _ index: TreeIndex, hasPeers: Bool, isInUse: (BlobDigest) -> Bool, at now: Instant
    ) -> (dropped: [StoredTree], actions: [Action]) {
        guard alarm.rings(at: now) else { return ([], []) }
        var chosen: [BlobDigest] = []
        if isTableCurrent(hasPeers: hasPeers, at: now) {
            chosen =
                isNearlyFull && isUsageCurrent
                ? evictions(index, isInUse: isInUse, at: now) : expired(isInUse: isInUse, at: now)
        }
        let dropped = chosen.prefix(TreeRetention.droppedMax).compactMap { self[$0] }
        for tree in dropped { remove(tree.digest) }
        if !dropped.isEmpty { isUsageCurrent = false }
        guard !unnamed.isEmpty || isNearlyFull else { return (dropped, []) }
        let pause = dropped.count < chosen.count ? timing.repairDelay : timing.evictionGrace / 4
        return (dropped, alarm.set(now + pause))
    }

    // MARK: Rules

    /// Whether the table can be trusted to have every task that names a tree here.
    ///
    /// Under constant load two tables may never be equal, so a long time in touch counts as well.
    private func isTableCurrent(hasPeers: Bool, at now: Instant) -> Bool {
        guard let inTouchSince else { return false }
        let wait = hasTableAgreed || !hasPeers ? timing.evictionGrace : timing.unnamedGrace
        return now - inTouchSince >= wait
    }

    private func expired(isInUse: (BlobDigest) -> Bool, at now: Instant) -> [BlobDigest] {
        unnamed.compactMap { tree, since -> BlobDigest? in
            guard let entry = trees[tree] else { return nil }
            let grace = entry.isSuperseded ? timing.supersededGrace : timing.unnamedGrace
            return now - max(since, entry.promised) >= grace && !isInUse(tree) ? tree : nil
        }.sorted()
    }

    private func evictions(
        _ index: TreeIndex, isInUse: (BlobDigest) -> Bool, at now: Instant
    ) -> [BlobDigest] {
        var candidates: [(rank: Int, time: Int64, tree: BlobDigest)] = []
        for (tree, entry) in trees where now - entry.promised >= timing.evictionGrace {
            guard !isInUse(tree) else { continue }
            if let use = index[tree] {
                if !use.isPinned {
                    candidates.append((use.isOutput ? 2 : 1, use.time.milliseconds, tree))
                }
            } else {
                candidates.append((0, entry.promised.nanoseconds, tree))
            }
        }
        candidates.sort { $0 < $1 }
        var excess = usedBytes - share(TreeRetention.lowPercent)
        var chosen: [BlobDigest] = []
        for candidate in candidates where excess > 0 {
            chosen.append(candidate.tree)
            excess -= min(excess, self[candidate.tree]?.diskBytes ?? 0)
        }
        return chosen
    }
}

import Model

/// Decides when to measure tasks' use of a disk's bytes or inodes, and which task to stop.
///
/// Measuring is costly, so it is done only after a large change in free space. A task is stopped
/// only if the tasks' growth since the last measurement explains most of the drop.
struct DiskLedger {
    /// The free bytes or inodes below which the task that wrote most is stopped.
    let floor: UInt64
    /// The minimum of the free-space `threshold`, used on a disk that was already nearly full.
    let floorMin: UInt64
    /// The least disk usage, in bytes or inodes, for which a task may be stopped.
    let significant: UInt64
    private var baselineFree: UInt64 = 0
    private var baselineUses: [ContainerID: UInt64] = [:]

    /// A ledger for a disk of `total` bytes.
    static func bytes(total: UInt64) -> DiskLedger {
        let (floor, floorMin, significant) = DiskSpace.thresholds(total: total)
        return DiskLedger(floorMin, headroom: floor - floorMin, significant: significant)
    }

    /// A ledger for a disk with `total` inodes.
    static func inodes(total: UInt64) -> DiskLedger {
        DiskLedger(3 * DiskSpace.fileCountMin, headroom: min(total / 32, 1 << 16), significant: 512)
    }

    private init(_ floorMin: UInt64, headroom: UInt64, significant: UInt64) {
        floor = floorMin + headroom
        self.floorMin = floorMin
        self.significant = significant
    }

    /// Records measured free space and containers' usage as the baseline for later growth.
    mutating func rebase(free: UInt64, uses: [ContainerID: UInt64]) {
        baselineFree = free
        baselineUses = uses
    }

    /// The free bytes or inodes below which a task may be stopped.
    ///
    /// On a disk that something else has nearly filled, tasks may use half of what is left.
    var threshold: UInt64 {
        guard baselineFree < comfortable else { return floor }
        let step = baselineFree - min(baselineFree, significant)
        return min(floor, max(floorMin, baselineFree / 2), step)
    }

    /// Whether free space has changed enough that the tasks' disk usage must be measured.
    func isDue(free: UInt64) -> Bool {
        free < threshold || free > baselineFree + baselineFree / 3 + significant
            || free >= comfortable && free <= baselineFree / 4 * 3
    }

    /// Whether a measurement of the tasks' disk use may become the new baseline.
    ///
    /// `before` and `after` are the free space at its start and end. The measurement must have been
    /// due, and free space must not have crossed below `comfortable` meanwhile.
    func isSettled(before: UInt64, after: UInt64) -> Bool {
        isDue(free: before) && (before < comfortable || after >= comfortable)
    }

    /// Returns the container to stop for filling the disk, if any.
    ///
    /// `uses` is each container's disk use; for the containers in `unfinished`, it is a partial
    /// count.
    func culprit(
        free: UInt64, uses: [ContainerID: UInt64], unfinished: Set<ContainerID> = []
    ) -> ContainerID? {
        guard free < threshold else { return nil }
        let growth = uses.reduce(0) { $0 + $1.value - min($1.value, baselineUses[$1.key] ?? 0) }
        let sizes = uses.map { (unfinished.contains($0) ? max($1, baselineUses[$0] ?? 0) : $1, $0) }
        guard growth >= (baselineFree - free) / 2, let largest = sizes.max(by: { $0 < $1 }),
            largest.0 >= significant
        else { return nil }
        return largest.1
    }

    /// A margin above `floor`: with less free space, a measurement is not trusted as a baseline.
    private var comfortable: UInt64 { floor + floor / 4 }
}

import Model

/// Says who has used up one resource of a disk, its bytes or its inodes, and when to find that out.
///
/// Measuring the tasks is costly, so it is done only when the free amount has changed by a large
/// share. Tasks are to blame if their growth since the last measurement explains most of the loss.
struct DiskLedger {
    /// With less than this free, the largest writer is stopped.
    let floor: UInt64
    /// The floor on a disk that was short already.
    let floorMin: UInt64
    /// Less than this is no reason to stop a task.
    let significant: UInt64
    private var baselineFree: UInt64 = 0
    private var baselineUses: [ContainerID: UInt64] = [:]

    /// The ledger of the bytes of a disk of this size.
    static func bytes(total: UInt64) -> DiskLedger {
        let (floor, floorMin, significant) = DiskSpace.thresholds(total: total)
        return DiskLedger(floorMin, headroom: floor - floorMin, significant: significant)
    }

    /// The ledger of the inodes of a disk that has so many.
    static func inodes(total: UInt64) -> DiskLedger {
        DiskLedger(3 * DiskSpace.fileCountMin, headroom: min(total / 32, 1 << 16), significant: 512)
    }

    private init(_ floorMin: UInt64, headroom: UInt64, significant: UInt64) {
        floor = floorMin + headroom
        self.floorMin = floorMin
        self.significant = significant
    }

    /// Takes a measurement as the one to compare with.
    mutating func rebase(free: UInt64, uses: [ContainerID: UInt64]) {
        baselineFree = free
        baselineUses = uses
    }

    /// With less than this free, somebody may have to stop.
    ///
    /// On a disk that something else has nearly filled, tasks may use half of what is left.
    var threshold: UInt64 {
        guard baselineFree < comfortable else { return floor }
        let step = baselineFree - min(baselineFree, significant)
        return min(floor, max(floorMin, baselineFree / 2), step)
    }

    /// Whether the tasks have to be measured now.
    func isDue(free: UInt64) -> Bool {
        free < threshold || free > baselineFree + baselineFree / 3 + significant
            || free >= comfortable && free <= baselineFree / 4 * 3
    }

    /// Whether a measurement that found no culprit was due, and did not end in a new shortage.
    func isSettled(before: UInt64, after: UInt64) -> Bool {
        isDue(free: before) && (before < comfortable || after >= comfortable)
    }

    /// The task to stop, if any; those in `unfinished` use at least what is given.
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

    /// A measurement just above the floor is too late to compare with.
    private var comfortable: UInt64 { floor + floor / 4 }
}

/// How much room the disk of a blob store has.
package struct DiskRoom: Hashable, Sendable {
    /// How much can still be written.
    package var freeBytes: UInt64
    /// The size of the file system.
    package var totalBytes: UInt64
    /// With less than this free, the task that has written most is stopped.
    package var floorBytes: UInt64
    /// With less than this free, no task can run.
    package var leastBytes: UInt64
    /// Files that take less than this together make no difference to tasks.
    package var significantBytes: UInt64
    /// Whether the operator has set the store's budget, so that it holds for unfetched results too.
    package var isBudgetStrict: Bool
    /// Whether it has too few inodes left for a task.
    package var lacksInodes = false

    /// Describes a disk.
    package init(
        freeBytes: UInt64, totalBytes: UInt64, floorBytes: UInt64, leastBytes: UInt64,
        significantBytes: UInt64, isBudgetStrict: Bool
    ) {
        (self.freeBytes, self.totalBytes) = (freeBytes, totalBytes)
        (self.floorBytes, self.leastBytes) = (floorBytes, leastBytes)
        (self.significantBytes, self.isBudgetStrict) = (significantBytes, isBudgetStrict)
    }
}

/// How full a blob store and its disk are, and how much has to go (decision 106).
package struct StoreRoom: Sendable {
    /// What the stored trees take that will not stay for long.
    struct Passing {
        /// Those that may be evicted once their grace period is over.
        var evictableBytes: UInt64 = 0
        /// Those that open tasks need.
        var pinnedBytes: UInt64 = 0
        /// Unfetched results so new that their owner may be fetching them.
        var newBytes: UInt64 = 0
    }

    /// Eviction starts above this share of the budget, so that uploads still find room.
    private static let highPercent: UInt64 = 90
    /// Eviction ends at this share.
    private static let lowPercent: UInt64 = 80
    /// Repair fills the store up to this share only, so it never causes an eviction.
    private static let sparePercent: UInt64 = 75
    /// The unfetched results of schedules may take this share.
    private static let schedulesPercent: UInt64 = 50
    /// The most room that unfetched results leave to tasks, above the disk's floor.
    private static let workingBytesMax: UInt64 = 64 << 30

    /// The space that the trees take.
    package internal(set) var usedBytes: UInt64 = 0
    /// The space that they may take; `nil` until the store has said.
    package internal(set) var budgetBytes: UInt64?
    /// `nil` until the driver has said, and where the file system states no size.
    package internal(set) var disk: DiskRoom?
    /// The sum of the unfetched trees, which may share blobs.
    var unfetchedSum: UInt64 = 0

    /// The space that unfetched results take.
    package var unfetchedBytes: UInt64 { min(unfetchedSum, usedBytes) }

    /// What does not count against the budget.
    var exemptBytes: UInt64 { disk?.isBudgetStrict == true ? 0 : unfetchedBytes }

    /// Whether the store takes more than its budget.
    package var isOverBudget: Bool { budgetedBytes > share(100) }

    /// Whether unfetched results will have to go if the store or the disk gets much fuller.
    package var endangersResults: Bool {
        guard let disk else { return false }
        if disk.isBudgetStrict, unfetchedBytes > share(StoreRoom.lowPercent) { return true }
        return unfetchedBytes >= disk.significantBytes
            && disk.freeBytes + usedBytes - unfetchedBytes < comfortable(disk, adding: 0)
    }

    /// How much the unfetched results of schedules may take.
    var schedulesBytesMax: UInt64 { share(StoreRoom.schedulesPercent) }

    /// Whether this much more can be stored without coming near an eviction.
    func hasSpareRoom(for bytes: UInt64, isUnfetched: Bool) -> Bool {
        if let disk {
            let isTight =
                bytes > disk.freeBytes || disk.freeBytes - bytes < comfortable(disk, adding: bytes)
            if isTight || isUnfetched && !disk.isBudgetStrict { return !isTight }
        }
        let limit = share(StoreRoom.sparePercent)
        return budgetedBytes <= limit && bytes <= limit - budgetedBytes
    }

    /// Whether a tree that a task needs fits without stopping a task or removing an unfetched result.
    ///
    /// A small one always does, so that a full disk stops no submission.
    func canMakeRoom(for bytes: UInt64, after promisedBytes: UInt64) -> Bool {
        guard let disk, bytes >= disk.significantBytes else { return true }
        let free = disk.freeBytes + usedBytes - unfetchedBytes
        return bytes
            <= free.less(promisedBytes).less(disk.floorBytes + working(disk, unfetchedBytes))
    }

    /// How much has to go of the trees that are not unfetched.
    var excessBytes: UInt64 {
        let isNearlyFull = budgetedBytes > share(StoreRoom.highPercent)
        return max(isNearlyFull ? budgetedBytes - share(StoreRoom.lowPercent) : 0, diskExcessBytes)
    }

    /// The same for the disk's sake alone; they go a little before unfetched results would.
    var diskExcessBytes: UInt64 {
        guard let disk, usedBytes >= disk.significantBytes else { return 0 }
        let working = working(disk, unfetchedBytes)
        return (disk.floorBytes + disk.floorBytes / 8 + working + working / 4).less(disk.freeBytes)
    }

    /// How much has to go of the unfetched results, for a budget that the operator has set.
    func budgetShortage(_ passing: Passing) -> UInt64 {
        disk?.isBudgetStrict == true ? unfetchedBytes.less(passing.newBytes).less(share(100)) : 0
    }

    /// Whether tasks are being stopped for lack of room.
    var isBelowFloor: Bool { disk.map { $0.freeBytes < $0.floorBytes } ?? false }

    /// How much has to go of the unfetched results, so that tasks have room; none goes in vain.
    func diskShortage(_ passing: Passing) -> UInt64 {
        guard let disk, unfetchedBytes >= disk.significantBytes else { return 0 }
        var free = disk.freeBytes + passing.evictableBytes
        // While any task can run, inputs are room that tasks are using: here, and once more unpacked.
        if disk.freeBytes >= disk.leastBytes { free += 2 * passing.pinnedBytes }
        if !isBelowFloor { free += passing.newBytes }
        let floor = [disk.floorBytes, disk.leastBytes].first { free + unfetchedBytes > $0 }
        guard let floor else { return 0 }
        // What goes both frees room, and lowers the need for it.
        let byShare = (floor + unfetchedBytes / 4).less(free) / 5 * 4
        return min(byShare, (floor + working(disk, .max)).less(free))
    }

    /// How much more has to be free, or unfetched results will be the next to go.
    var workingShortage: UInt64 {
        disk.map { ($0.floorBytes + working($0, unfetchedBytes)).less($0.freeBytes) } ?? 0
    }

    /// How much should be free, so that no unfetched result has to go.
    var wantedFreeBytes: UInt64 { disk.map { comfortable($0, adding: 0) } ?? 0 }

    private var budgetedBytes: UInt64 { usedBytes - exemptBytes }

    /// The room that results leave to tasks: the more they take, the more such tasks write.
    private func working(_ disk: DiskRoom, _ unfetched: UInt64) -> UInt64 {
        min(unfetched / 4, disk.totalBytes / 10, StoreRoom.workingBytesMax)
    }

    private func comfortable(_ disk: DiskRoom, adding bytes: UInt64) -> UInt64 {
        disk.floorBytes + disk.floorBytes / 4 + 2 * working(disk, unfetchedBytes + bytes)
    }

    private func share(_ percent: UInt64) -> UInt64 {
        budgetBytes.map { $0 / 100 * percent + $0 % 100 * percent / 100 } ?? .max
    }
}

extension UInt64 {
    /// The difference, or zero.
    func less(_ other: UInt64) -> UInt64 { self - Swift.min(self, other) }
}

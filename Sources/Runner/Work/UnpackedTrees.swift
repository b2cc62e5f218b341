import FileTrees
import Foundation
import Glibc
import Model
import Synchronization

/// Caches the trees that tasks have mounted, so that each is unpacked once.
///
/// A tree is built in the trash and renamed into place, so a killed daemon leaves no partial tree.
/// Trees are not fsynced first, so each boot of the machine has its own folder, and reuses only the
/// `SyncedTrees` of earlier boots. Each task's folder lists the trees that the task uses, so the
/// list survives a daemon restart.
final class UnpackedTrees: DiskCache, @unchecked Sendable {
    /// One unpacked tree's metadata.
    struct Record: Codable {
        /// The key of the base tree, if this tree stores only its differences from that base.
        var base: String?
        /// The disk space of the tree's own folder.
        var sizeBytes: UInt64 = 0
        /// Who owns the files, as `UID:GID`.
        var owner: String
        /// A sample of the tree's files, to find similar trees; empty if it can't be a base layer.
        var sample: [UInt64: UInt64] = [:]
        /// Set for a data set, which does not count against the default budget.
        var isDataSet: Bool?
    }

    /// The most unpacked trees that are kept.
    static let countMax = 2_048
    /// How many layers a tree may have.
    static let depthMax = 8
    /// A tree that no task has used for this long is removed.
    private static let idleTimeMax: TimeInterval = 7 * 86_400
    /// The minimum size of a diff layer that can serve as the base of another layer; this keeps
    /// layer stacks shallow.
    private static let lastingLayerSizeBytesMin: UInt64 = 8 << 20

    /// The submitters' `~/.cache` folders; unused ones are removed before trees to free space.
    let homeCaches: HomeCaches
    private let idleBytes = Atomic<UInt64>(0)
    private let dataDirectory: String
    private let directory: String
    private let trash: String
    private let queue = DispatchQueue(label: "magpie.unpacked")
    /// Held while trees are deleted, so that a second caller sees the freed space.
    private let deleting = NSLock()
    /// Guards the variables below; signaled when an unpacking ends.
    private let condition = NSCondition()
    private var trees: [String: (record: Record, usedAt: Date)] = [:]
    private var unpacking: Set<String> = []
    private var counts: UnpackedUsage
    private var isYielding = false
    private let isBudgetStrict: Bool
    private let synced = SyncedTrees()

    /// The directory of unpacked trees in a data directory.
    static func directory(in dataDirectory: String) -> String { "\(dataDirectory)/unpacked" }

    /// Finds the trees that earlier daemon runs unpacked; the budget defaults to a quarter of the
    /// file system.
    init(dataDirectory: String, budgetBytes: UInt64?, homeCacheBytes: UInt64? = nil) {
        homeCaches = HomeCaches(dataDirectory: dataDirectory, budgetBytes: homeCacheBytes)
        let top = UnpackedTrees.directory(in: dataDirectory)
        self.dataDirectory = dataDirectory
        directory = "\(top)/\(Files.bootID)"
        trash = "\(directory)/trash"
        isBudgetStrict = budgetBytes != nil
        counts = UnpackedUsage(
            budgetBytes: budgetBytes ?? BlobSpace.usualBudgetBytes(in: dataDirectory))
        var stale = Files.names(in: top).map { "\(top)/\($0)" }.filter { [directory] in
            $0 != directory
        }
        for earlier in stale { SyncedTrees.move(from: earlier, to: directory) }
        stale += Files.names(in: trash).map { [trash] in "\(trash)/\($0)" }
        for key in Files.names(in: directory) where key != "trash" {
            let path = "\(directory)/\(key)/record"
            guard let bytes = Files.read(path), let written = Files.written(path),
                let record = try? JSONDecoder().decode(Record.self, from: Data(bytes))
            else {
                // Remove a tree without a valid record now, before a new tree reuses its name.
                Files.remove("\(directory)/\(key)")
                continue
            }
            trees[key] = (record, Date(timeIntervalSince1970: Double(written.milliseconds) / 1e3))
        }
        queue.async { [stale] in stale.forEach(Files.remove) }
        for key in trees.keys { syncSoon(key) }
    }

    // MARK: Using trees

    /// Finds or unpacks a tree's layer folders, topmost first, and keeps them while `user` exists.
    ///
    /// Each has the files in `root`. Blocks while the tree is unpacked, by this caller or another.
    ///
    /// - Parameters:
    ///   - key: Names the tree's content and owner.
    ///   - user: The folder of the task that mounts it.
    ///   - checkCanceled: Throws to end a wait.
    ///   - unpack: Fills a new folder.
    /// - Returns: The folders.
    /// - Throws: What the closures throw, and `RunnerError`.
    func layers(
        of key: String, for user: WorkFolder, checkCanceled: () throws -> Void,
        unpack: (String) throws -> Record
    ) throws -> [String] {
        try user.recordUse(of: key)
        let found: [String]? = try condition.withLock {
            while unpacking.contains(key) {
                try checkCanceled()
                _ = condition.wait(until: Date(timeIntervalSinceNow: 0.1))
            }
            if let layers = use(key) {
                counts.hitCount += 1
                return layers
            }
            unpacking.insert(key)
            return nil
        }
        if let found { return found }
        let draft = scratchPath
        defer {
            Files.remove(draft)
            condition.withLock {
                unpacking.remove(key)
                condition.broadcast()
            }
            queue.async { [weak self] in self?.tidy() }
        }
        try Files.makeDirectory(draft)
        let record = try unpack(draft)
        try Files.write(Array(try JSONEncoder().encode(record)), to: "\(draft)/record")
        return try condition.withLock {
            // Remove any old copy of the tree: it has lost a base layer, or someone damaged it.
            synced.remove("\(directory)/\(key)")
            Files.remove("\(directory)/\(key)")
            guard rename(draft, "\(directory)/\(key)") == 0 else {
                throw Files.failure("keep", draft)
            }
            trees[key] = (record, .now)
            counts.missCount += 1
            syncSoon(key)
            return use(key) ?? []
        }
    }

    /// The unpacked trees that serve best as overlay base layers for a new tree, in order.
    ///
    /// They are not evicted while the folder `user` exists.
    func bases(for new: Record, user: WorkFolder) throws(RunnerError) -> [(
        key: String, folder: String
    )] {
        condition.lock()
        defer { condition.unlock() }
        let shares = trees.compactMap { key, tree -> (weight: UInt64, usedAt: Date, key: String)? in
            guard tree.record.owner == new.owner else { return nil }
            let weight = new.sample.reduce(0) { $0 + (tree.record.sample[$1.key] ?? 0) }
            return weight == 0 ? nil : (weight, tree.usedAt, key)
        }
        guard let closest = shares.max(by: <)?.key, let stack = stack(of: closest) else {
            return []
        }
        let keys = stack.suffix(Self.depthMax - 1).filter {
            $0 == stack.last || trees[$0]?.record.sizeBytes ?? 0 >= Self.lastingLayerSizeBytesMin
        }
        if let top = keys.first { try user.recordUse(of: top) }
        return keys.map { ($0, "\(directory)/\($0)") }
    }

    /// Whether a diff layer may be large enough to serve as the base of another layer.
    static func canBeBase(_ delta: TreeProgress) -> Bool {
        delta.sizeBytes + delta.entryCount * 4_096 >= lastingLayerSizeBytesMin
    }

    /// A name for a new folder on the trees' file system, which the caller removes.
    var scratchPath: String { "\(trash)/\(UInt64.random(in: 0 ... .max))" }

    /// The space of the trees that no task used at the last `tidy`; never blocks.
    var idleSizeBytes: UInt64 { idleBytes.load(ordering: .relaxed) }

    var usage: UnpackedUsage {
        condition.withLock {
            var usage = counts
            usage.count = trees.count
            usage.sizeBytes = trees.values.reduce(0) { $0 + $1.record.sizeBytes }
            return usage
        }
    }

    /// The keys of a tree and of its chain of base trees; `nil` if any is not unpacked.
    private func stack(of key: String) -> [String]? {
        let keys = Array(
            sequence(first: key) { [trees] in trees[$0]?.record.base }.prefix(Self.depthMax))
        return keys.allSatisfy { trees[$0] != nil } ? keys : nil
    }

    private func use(_ key: String) -> [String]? {
        guard let keys = stack(of: key),
            keys.allSatisfy({ Files.exists("\(directory)/\($0)/root") })
        else { return nil }
        return keys.map { key in
            trees[key]?.usedAt = .now
            utimes("\(directory)/\(key)/record", nil)
            return "\(directory)/\(key)"
        }
    }

    /// Queues an fsync of a large tree, or of a layer over one, so that it survives a reboot.
    private func syncSoon(_ key: String) {
        let keys = stack(of: key) ?? []
        let sizeBytes = keys.reduce(0) { $0 + (trees[$1]?.record.sizeBytes ?? 0) }
        guard let record = trees[key]?.record, sizeBytes >= SyncedTrees.sizeBytesMin,
            record.isDataSet == true || record.sizeBytes >= Self.lastingLayerSizeBytesMin
        else { return }
        synced.add(keys.map { "\(directory)/\($0)" })
    }

    // MARK: Removing trees

    /// Makes room while `isNeeded`: removes unused home caches, and then trees; blocks the thread.
    func evict(while isNeeded: () -> Bool) {
        if isNeeded() { homeCaches.evict(while: isNeeded) }
        evictTrees(while: isNeeded)
    }

    private func evictTrees(while isNeeded: () -> Bool) {
        deleting.withLock {
            while isNeeded(), evictOne(usedBefore: .distantFuture) {}
        }
    }

    /// Begins to remove trees if the disk is short of space; returns whether that is under way.
    func yieldSpace() -> Bool {
        guard isDiskShort else { return false }
        return condition.withLock {
            guard !isYielding,
                homeCaches.hasUnused || oldestUnused(usedBefore: .distantFuture) != nil
            else {
                return isYielding
            }
            isYielding = true
            queue.async { [self] in
                evict { isDiskShort }
                condition.withLock { isYielding = false }
            }
            return true
        }
    }

    /// Enforces the size, count and age limits; blocks; call it every few seconds.
    func tidy() {
        homeCaches.tidy()
        evict { isDiskShort }
        evictTrees {
            condition.withLock { trees.count > Self.countMax }
        }
        deleting.withLock {
            while budgetedBytes > usage.budgetBytes,
                evictOne(usedBefore: .distantFuture, among: isBudgeted)
            {}
        }
        deleting.withLock {
            while evictOne(usedBefore: Date(timeIntervalSinceNow: -Self.idleTimeMax)) {}
            measureIdleTrees()
        }
    }

    /// Updates `idleBytes`; that reads a file for each task, so a roomy disk skips it.
    private func measureIdleTrees() {
        let matters = usage.sizeBytes > (DiskSpace(of: dataDirectory)?.sizeBytes ?? .max) / 32
        let used = matters ? WorkFolders.treesInUse(in: dataDirectory) : []
        condition.withLock {
            let needed = Set(used.flatMap { stack(of: $0) ?? [] })
            let idle = trees.filter { matters && !needed.contains($0.key) }
            idleBytes.store(idle.values.reduce(0) { $0 + $1.record.sizeBytes }, ordering: .relaxed)
        }
    }

    private func isBudgeted(_ record: Record) -> Bool { isBudgetStrict || record.isDataSet != true }

    private var budgetedBytes: UInt64 {
        condition.withLock {
            trees.values.map(\.record).filter(isBudgeted).reduce(0) { $0 + $1.sizeBytes }
        }
    }

    /// Whether free space is low enough to evict trees; true well before a task would be stopped.
    private var isDiskShort: Bool { DiskSpace(of: dataDirectory)?.isShort(margin: 2) == true }

    private func evictOne(
        usedBefore limit: Date, among isIncluded: (Record) -> Bool = { _ in true }
    )
        -> Bool
    {
        let evicted: (path: String, sizeBytes: UInt64)? = condition.withLock {
            guard let key = oldestUnused(usedBefore: limit, among: isIncluded) else { return nil }
            // Unlink the record first, so the tree is invalid even if renaming fails (full disk).
            let (path, away) = ("\(directory)/\(key)", scratchPath)
            unlink("\(path)/record")
            synced.remove(path)
            let sizeBytes = trees.removeValue(forKey: key)?.record.sizeBytes ?? 0
            counts.evictionCount += 1
            if rename(path, away) != 0 { Files.remove(path) }
            return (away, sizeBytes)
        }
        guard let evicted else { return false }
        Files.remove(evicted.path)
        // The space counts as idle until it is free, or an upload would be refused meanwhile.
        idleBytes.store(idleSizeBytes - min(idleSizeBytes, evicted.sizeBytes), ordering: .relaxed)
        return true
    }

    private func oldestUnused(
        usedBefore limit: Date, among isIncluded: (Record) -> Bool = { _ in true }
    ) -> String? {
        let old = trees.filter { $0.value.usedAt < limit && isIncluded($0.value.record) }
        guard !old.isEmpty else { return nil }
        let needed = WorkFolders.treesInUse(in: dataDirectory)
            .union(trees.values.compactMap(\.record.base))
        return old.filter { !needed.contains($0.key) }.min { $0.value.usedAt < $1.value.usedAt }?
            .key
    }
}

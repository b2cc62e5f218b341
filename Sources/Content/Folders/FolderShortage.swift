import Model
import Table

/// Chooses the kept folders that go because the disk needs the room.
///
/// Those that no result depends on go just before stored results would. A folder that is a task's
/// result goes only when the node can run no task, and its owner has had time to fetch it.
struct FolderShortage: Sendable {
    /// The order in which folders go.
    private enum Tier: Comparable {
        /// Its task's results are fetched, or it has none.
        case released
        /// Its task has run again, or will.
        case earlier
        case result
    }

    /// How many folders a node keeps; each takes some inodes and some of the daemon's memory.
    static let countMax = 65_536
    /// How many go in one step for lack of inodes, which the core does not count.
    private static let inodeBatchCount = 16

    private let timing: BlobTiming
    private var shortSince: Instant?
    private var fullSince: Instant?
    private var hasWriteFailed = false

    init(timing: BlobTiming) { self.timing = timing }

    /// The disk has refused a write, so a full one cannot wait.
    mutating func writeFailed() { hasWriteFailed = true }

    /// The folders that must go now; it looks at `folders` only then.
    mutating func choose(
        among folders: some Sequence<KeptFolder>, count: Int, _ room: StoreRoom, _ table: TaskTable,
        at now: Instant
    ) -> [KeptFolder] {
        let lacking = room.disk.map { $0.leastBytes.less($0.freeBytes) } ?? 0
        let lacksInodes = room.disk?.lacksInodes == true
        fullSince = lacking > 0 || lacksInodes ? fullSince ?? now : nil
        shortSince = room.workingShortage > 0 || lacksInodes ? shortSince ?? now : nil
        let isFull = fullSince.map { hasWriteFailed || now - $0 >= timing.fullDiskWait } ?? false
        // A task that fills the disk at once is stopped before that.
        let isShort = isFull || shortSince.map { now - $0 >= timing.shortageWait / 2 } ?? false
        hasWriteFailed = false
        guard count > 0, isShort || count > Self.countMax else { return [] }
        let ranked = folders.compactMap { folder in
            Self.tier(of: folder, table).map { ($0, folder) }
        }
        .sorted { ($0.0, $1.1.sizeBytes, $0.1.id) < ($1.0, $0.1.sizeBytes, $1.1.id) }
        var chosenCount = ranked.count - Self.countMax
        let spare = ranked.prefix { $0.0 < .result }
        if lacksInodes, isShort {
            chosenCount = max(chosenCount, min(Self.inodeBatchCount, isFull ? .max : spare.count))
        }
        // None goes in vain: for a disk that other programs have filled, small folders make no difference.
        let total = ranked.reduce(UInt64(0)) { $0 &+ $1.1.sizeBytes }
        if isShort, total >= room.disk?.significantBytes ?? 0, total >= lacking || isFull {
            let ofSpare = spare.taking(room.workingShortage) { $0.1.sizeBytes }
            let ofAll = ranked.taking(isFull ? lacking : 0) { $0.1.sizeBytes }
            chosenCount = max(chosenCount, ofSpare.count, ofAll.count)
        }
        let chosen = ranked.prefix(max(chosenCount, 0)).map(\.1)
        // Deleting takes time, and the disk shows the room only afterwards.
        if !chosen.isEmpty { (shortSince, fullSince) = (nil, nil) }
        return chosen
    }

    /// `nil` for a folder that is about to go.
    private static func tier(of folder: KeptFolder, _ table: TaskTable) -> Tier? {
        guard let record = table.record(folder.id.task) else { return .earlier }
        guard record.keptFolders[folder.id.token]?.state ?? .kept == .kept else { return nil }
        guard record.state.isTerminal else { return .earlier }
        let isResult = record.resultFolder?.token == folder.id.token
        guard let owner = table.record(record.listedID), owner.outcome != nil else {
            return isResult ? .result : .earlier
        }
        guard table.awaitedTasks.contains(owner.id) else { return .released }
        return isResult ? .result : .earlier
    }
}

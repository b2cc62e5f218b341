import Glibc
import Model

/// Keeps journals and versions within their bounds, and names each version that goes before its time.
package struct StoreSurvey: Sendable {
    private let folder: JournalFolder

    /// Beyond these bounds, the oldest journals go, with their versions.
    static let fileCountMax = 10_000
    static let sizeBytesMax: UInt64 = 1 << 30
    /// The size from which a line names a store, each time that it doubles.
    static let toldSizeBytesMin: UInt64 = 64 << 20
    /// The time after which old versions are looked for, even if few have been added.
    private static let pauseSeconds: Int64 = 600
    /// The most that downloads add between two surveys.
    private static let addedBytesMax: UInt64 = 4 << 20

    package init(_ folder: JournalFolder) { self.folder = folder }

    /// Has the time of the last survey, and the bytes added since; each expiry sets its mtime.
    private var markPath: String { "\(folder.path)/surveyed" }

    /// Whether it is time for `expire`; if so, it is not due again for a while.
    package func claimExpiry() -> Bool {
        let now = FileClock.now
        let recent = now - Self.pauseSeconds * 1_000_000_000...now + 60_000_000_000
        guard !recent.contains(Files.status(markPath)?.modifiedNanoseconds ?? .min), folder.exists
        else { return false }
        return (try? Files.write(text: Files.text(markPath) ?? "0 0", to: markPath)) != nil
    }

    /// Counts newly kept bytes, and returns whether it is time for `prune`.
    func isDue(adding sizeBytes: UInt64, budgetBytes: UInt64) -> Bool {
        let now = Int64(time(nil))
        let fields = Files.text(markPath)?.split(separator: " ").compactMap { Int64($0) } ?? []
        let (last, added) = (fields.first ?? 0, UInt64(clamping: fields.last ?? 0) + sizeBytes)
        let isDue =
            !(now - Self.pauseSeconds...now).contains(last)
            || added >= min(budgetBytes / 100, Self.addedBytesMax)
        try? Files.write(text: isDue ? "\(now) 0" : "\(last) \(added)", to: markPath)
        return isDue
    }

    /// Removes the journals and versions that are too old, and the versions that have no journal.
    @discardableResult
    package func expire() -> [String: Duration] {
        // Journals come before their versions, so list them afterwards.
        let surveys = folder.stores.all.map { ($0, $0.names) }
        var ages: [String: Duration] = [:]
        for file in folder.files() {
            guard let age = file.age else { continue }
            if age > VersionStore.smallLifetime { unlink(file.path) } else { ages[file.name] = age }
        }
        for (store, names) in surveys { store.expire(names, ages: ages) }
        for path in Files.names(in: folder.runsPath).map({ "\(folder.runsPath)/\($0)" })
        where JournalFile(path: path).age ?? .zero > VersionStore.smallLifetime { unlink(path) }
        return ages
    }

    /// Also removes what is beyond the bounds; `grown` are the stores that a download has added to.
    func prune(grown: Set<String>) -> [MergeNote] {
        let ages = expire()
        var (notes, sizeBytes) = ([MergeNote](), UInt64(0))
        for (rank, file) in folder.files().enumerated() {
            sizeBytes += file.status?.sizeBytes ?? 0
            guard rank >= Self.fileCountMax || rank > 0 && sizeBytes > Self.sizeBytesMax else {
                continue
            }
            notes += evict(from: [file.name], .tooMany) { folder.remove(file) }
        }
        for store in folder.stores.all {
            let (units, freeBytes) = (store.units, store.freeBytes)
            let surplus = withoutUnfinished(
                VersionStore.surplus(of: units, ages: ages, freeBytes: freeBytes))
            let totalBytes = units.reduce(0) { $0 + $1.sizeBytes }
            let budgetBytes = VersionStore.budgetBytes(of: freeBytes + totalBytes)
            let cause: RemovalCause =
                budgetBytes < VersionStore.sizeBytesMax ? .littleRoom : .tooLarge
            notes += evict(from: surplus.map(\.journal), cause) { surplus.forEach(store.remove) }
            guard grown.contains(store.path) else { continue }
            let keptBytes = surplus.reduce(totalBytes) { $0 - $1.sizeBytes }
            if hasDoubled(store, to: keptBytes, budgetBytes: budgetBytes) {
                notes.append(.grown(store: store.path, sizeBytes: keptBytes))
            }
        }
        return notes
    }

    /// Frees at least half of a store on a full disk; `nil` if none there has more than tiny versions.
    func makeRoom(on device: UInt64?) -> [MergeNote]? {
        for store in folder.stores.all where store.device == device {
            let units = store.largerHalf
            let notes = evict(from: units.map(\.journal), .fullDisk) { units.forEach(store.remove) }
            if units.contains(where: { !store.has($0) }) { return notes }
        }
        return nil
    }

    /// Spares the versions that a follower needs, to put back what its task removes again.
    private func withoutUnfinished(_ units: [VersionStore.Unit]) -> [VersionStore.Unit] {
        let unfinished = Set(units.map(\.journal)).filter { name in
            folder.file(named: name).entries.values.contains { $0.round != nil }
        }
        return units.filter { !unfinished.contains($0.journal) }
    }

    /// Runs `remove`, and names the files of these journals whose old versions have gone with that.
    private func evict(from journals: [String], _ cause: RemovalCause, _ remove: () -> Void)
        -> [MergeNote]
    {
        let kept = Set(journals).sorted().flatMap { folder.file(named: $0).entries.values }
            .filter { $0.version != .inPlace && $0.oldFile != nil }
        remove()
        return kept.filter { $0.oldFile == nil }.map(\.path).sorted().map {
            .evicted("/\($0)", cause)
        }
    }

    /// Whether a line is due; a store that has shrunk to a quarter starts over.
    private func hasDoubled(_ store: VersionStore, to sizeBytes: UInt64, budgetBytes: UInt64)
        -> Bool
    {
        let known = folder.stores.nextToldBytes(of: store) ?? 0
        var next = max(min(Self.toldSizeBytesMin, budgetBytes), VersionStore.largeSizeBytes)
        let isDue = sizeBytes >= max(known, next)
        guard isDue || sizeBytes < known / 4 else { return false }
        while next <= sizeBytes { next *= 2 }
        folder.stores.setNextToldBytes(next, of: store)
        return isDue
    }
}

/// Why a version was removed before its time.
package enum RemovalCause: Hashable, Sendable {
    /// The versions took more than a tenth of the free space.
    case littleRoom
    /// The versions on one disk took more than `VersionStore.sizeBytesMax`.
    case tooLarge
    /// A download needed the room.
    case fullDisk
    /// There were too many journals.
    case tooMany
}

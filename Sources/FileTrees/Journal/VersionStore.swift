import Glibc
import Model

/// A folder with the versions that `undo` can bring back, all on one file system.
///
/// A large version is the file `JOURNAL.NUMBER`. The small ones of a download are in the folder
/// `JOURNAL`, and count and go together, so that a survey need not look at each.
struct VersionStore {
    /// A large version, or all small ones of a download.
    struct Unit: Equatable {
        let name: String
        let sizeBytes: UInt64

        var journal: String { String(name.prefix { $0 != "." }) }
        var lifetime: Duration { name.contains(".") ? largeLifetime : smallLifetime }
    }

    /// The folder's real path.
    let path: String

    /// The size from which a version is large.
    static let largeSizeBytes: UInt64 = 1 << 20
    static let largeLifetime: Duration = .seconds(7 * 86_400)
    static let smallLifetime: Duration = .seconds(90 * 86_400)
    /// The most that a store holds, unless the latest download alone has replaced more.
    static let sizeBytesMax: UInt64 = 10 << 30

    var device: UInt64? { Files.target(path).map { UInt64($0.st_dev) } }

    /// The names of all units.
    var names: [String] { Files.names(in: path) }

    var units: [Unit] {
        names.compactMap { name in
            Files.status("\(path)/\(name)").map {
                Unit(name: name, sizeBytes: $0.isDirectory ? size(of: name, $0) : Self.size(of: $0))
            }
        }
    }

    /// The largest versions that make up half of the store; tiny ones do not count.
    var largerHalf: [Unit] {
        let all = units.filter { $0.sizeBytes >= Self.largeSizeBytes }
        var dueBytes = all.reduce(0) { $0 + $1.sizeBytes } / 2 + 1
        return all.sorted { $0.sizeBytes > $1.sizeBytes }.prefix { unit in
            defer { dueBytes = dueBytes.less(unit.sizeBytes) }
            return dueBytes > 0
        }
    }

    /// How much a store may hold, if its disk has this much room without it.
    static func budgetBytes(of freeBytes: UInt64) -> UInt64 { min(sizeBytesMax, freeBytes / 10) }

    /// Chooses what goes, the largest first; never a version of the latest download.
    ///
    /// `ages` has the time since each journal was written.
    static func surplus(of units: [Unit], ages: [String: Duration], freeBytes: UInt64) -> [Unit] {
        func age(_ unit: Unit) -> Duration { ages[unit.journal] ?? .zero }
        let youngest = units.map(age).min()
        let budget = budgetBytes(of: units.reduce(freeBytes) { $0 + $1.sizeBytes })
        let latestBytes = units.filter { age($0) == youngest }.reduce(0) { $0 + $1.sizeBytes }
        // One large model must not push out months of small versions.
        var roomBytes = max(budget.less(latestBytes), budget / 20)
        return units.filter { age($0) != youngest }
            .sorted { ($0.sizeBytes, age($0)) < ($1.sizeBytes, age($1)) }
            .filter { unit in
                defer { roomBytes = roomBytes.less(unit.sizeBytes) }
                return unit.sizeBytes > roomBytes
            }
    }

    /// Removes those of `names` that are too old or have no journal, and then an emptied store.
    func expire(_ names: [String], ages: [String: Duration]) {
        let expired = names.map { Unit(name: $0, sizeBytes: 0) }.filter { unit in
            ages[unit.journal].map { $0 > unit.lifetime } ?? true
        }
        expired.forEach(remove)
        guard !expired.isEmpty, rmdir(path) == 0,
            case let above = Files.components(path).dropLast(),
            Files.path(above).hasSuffix("/\(VersionStores.projectPath)"),
            Files.names(in: Files.path(above)) == [".gitignore"]
        else { return }
        Files.remove(Files.path(above))
        rmdir(Files.path(above.dropLast()))
    }

    func has(_ unit: Unit) -> Bool { Files.exists("\(path)/\(unit.name)") }

    func removeVersions(of journal: String) {
        for name in names where name.prefix(while: { $0 != "." }) == journal {
            Files.remove("\(path)/\(name)")
        }
    }

    var freeBytes: UInt64 {
        DiskSpace(of: path).flatMap { $0.totalSizeBytes > 0 ? $0.sizeBytes : nil }
            ?? 10 * Self.sizeBytesMax
    }

    func remove(_ unit: Unit) { Files.remove("\(path)/\(unit.name)") }

    /// The size of a folder of small versions, which a file in it remembers.
    private func size(of name: String, _ status: stat) -> UInt64 {
        let (folder, memo) = ("\(path)/\(name)", "\(path)/\(name)/size")
        if Files.status(memo)?.modifiedNanoseconds ?? .min >= status.modifiedNanoseconds,
            let known: UInt64 = Files.number(memo)
        {
            return known
        }
        var walk = TreeWalk(Array(folder.utf8), opensDirectories: false)
        var total: UInt64 = 0
        while let step = walk.next() { total += Self.size(of: step.status) }
        try? Files.write(text: "\(total)", to: memo)
        return total
    }

    /// A file's size on disk; an empty one counts as a block, which bounds the number of inodes.
    private static func size(of status: stat) -> UInt64 {
        max(UInt64(status.st_blocks) * 512, 4_096)
    }
}

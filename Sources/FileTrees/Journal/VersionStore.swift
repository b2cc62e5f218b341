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

    /// About how much the store may hold.
    var budgetBytes: UInt64 { min(Self.sizeBytesMax, freeBytes / 10) }

    var units: [Unit] {
        Files.names(in: path).compactMap { name in
            Files.status("\(path)/\(name)").map {
                Unit(name: name, sizeBytes: $0.isDirectory ? size(of: name, $0) : Self.size(of: $0))
            }
        }
    }

    /// Chooses what goes: all that has expired, and then the largest, but the latest download's last.
    ///
    /// `ages` has the time since each journal was written.
    static func surplus(of units: [Unit], ages: [String: Duration], freeBytes: UInt64) -> [Unit] {
        func isExpired(_ unit: Unit) -> Bool {
            ages[unit.journal].map { $0 > unit.lifetime } ?? true
        }
        let live = units.filter { !isExpired($0) }
        let youngest = live.compactMap { ages[$0.journal] }.min()
        func rank(_ unit: Unit) -> (Int, UInt64, Duration) {
            (ages[unit.journal] == youngest ? 0 : 1, unit.sizeBytes, ages[unit.journal] ?? .zero)
        }
        let roomBytes = units.reduce(freeBytes) { $0 + $1.sizeBytes } / 10
        var (surplus, keptBytes) = (units.filter(isExpired), UInt64(0))
        for unit in live.sorted(by: { rank($0) < rank($1) }) {
            let bound = ages[unit.journal] == youngest ? roomBytes : min(roomBytes, sizeBytesMax)
            if keptBytes + unit.sizeBytes <= bound {
                keptBytes += unit.sizeBytes
            } else {
                surplus.append(unit)
            }
        }
        return surplus
    }

    func prune(_ units: [Unit], ages: [String: Duration]) {
        Self.surplus(of: units, ages: ages, freeBytes: freeBytes).forEach(remove)
    }

    /// Frees at least half of the store, the largest versions first; `false` if only tiny ones are left.
    func makeRoom() -> Bool {
        let all = units.filter { $0.sizeBytes >= Self.largeSizeBytes }.sorted {
            $0.sizeBytes > $1.sizeBytes
        }
        var dueBytes = all.reduce(0) { $0 + $1.sizeBytes } / 2 + 1
        for unit in all where dueBytes > 0 {
            remove(unit)
            dueBytes = dueBytes.less(unit.sizeBytes)
        }
        return all.contains { !Files.exists("\(path)/\($0.name)") }
    }

    func removeVersions(of journal: String) {
        for name in Files.names(in: path) where name.prefix(while: { $0 != "." }) == journal {
            Files.remove("\(path)/\(name)")
        }
    }

    private var freeBytes: UInt64 {
        DiskSpace(of: path).flatMap { $0.totalSizeBytes > 0 ? $0.sizeBytes : nil }
            ?? 10 * Self.sizeBytesMax
    }

    private func remove(_ unit: Unit) { Files.remove("\(path)/\(unit.name)") }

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

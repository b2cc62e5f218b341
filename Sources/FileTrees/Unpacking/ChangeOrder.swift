import Glibc

/// Makes the newest of the unpacked entries the newest by ctime too, which programs use to resume.
///
/// That holds within each folder, and within each of its series, such as `ck9` and `ck10`. Entries
/// are written in the order of their names, and no call can set a ctime, so the newest is touched again.
final class ChangeOrder {
    /// An entry whose ctime has moved on.
    struct Touch {
        let path: TreePath
        let before, after: FileStatus
    }

    private struct Key: Hashable {
        let folder: String
        /// The name without its digits; `nil` for the whole folder.
        var series: [UInt8]?
    }

    private struct Group {
        var newest: (path: TreePath, name: [UInt8], nanoseconds: Int64)
        /// The name of the older entry that was written last.
        var rival: [UInt8]?
    }

    private let coversFolders: Bool
    private var groups: [Key: Group] = [:]

    /// The number of folders and series beyond which those with a single entry are forgotten.
    private static let groupCountMax = 100_000
    /// The least difference that a time in floating point still shows.
    private static let gapNanoseconds: Int64 = 1_000
    /// Sets the atime, and with it the ctime: `UTIME_NOW` and `UTIME_OMIT`.
    private static let touchTimes = [1, 2].map { timespec(tv_sec: 0, tv_nsec: (1 << 30) - $0) }

    /// Without `coversFolders` only series count, which saves a clock tick for most small trees.
    init(coversFolders: Bool = true) { self.coversFolders = coversFolders }

    /// Notes an entry that has just been made under `name`.
    func note(_ entry: TreeEntry, named name: [UInt8], in folder: OutputFolder) {
        guard entry.kind != .link else { return }
        let own = (entry.path, name, entry.modifiedNanoseconds)
        func add(to group: inout Group) {
            if own.2 > group.newest.nanoseconds {
                (group.rival, group.newest) = (group.newest.name, own)
            } else if own.2 < group.newest.nanoseconds {
                group.rival = name
            }
        }
        if groups.count >= Self.groupCountMax {
            groups = groups.filter { $1.rival != nil }
            if groups.count > Self.groupCountMax / 2 { groups = [:] }
        }
        var key = Key(folder: folder.localPath)
        if coversFolders { add(to: &groups[key, default: Group(newest: own)]) }
        key.series = Self.series(of: name)
        if key.series != nil { add(to: &groups[key, default: Group(newest: own)]) }
    }

    /// A name without its digits; `nil` if it has none.
    static func series(of name: [UInt8]) -> [UInt8]? {
        let letters = name.filter { isdigit(Int32($0)) == 0 }
        return letters.count == name.count ? nil : letters
    }

    /// Touches the entries that need it, once all are complete.
    @discardableResult
    func restore() -> [Touch] {
        defer { groups = [:] }
        var (touches, latest) = ([Touch](), [String: Touch]())
        for isSeries in [true, false] {
            var hasWaited = false
            // A path that is not UTF-8 has lost bytes, and could lead somewhere else.
            for (key, group) in groups
            where (key.series != nil) == isSeries && !key.folder.unicodeScalars.contains("\u{FFFD}")
            {
                func place(_ name: [UInt8]) -> FileName {
                    FileName(Array("\(key.folder)/".utf8) + name)
                }
                guard let rival = group.rival.flatMap({ Self.status(of: place($0)) }),
                    case let file = place(group.newest.name), let before = Self.status(of: file)
                else { continue }
                let other = isSeries ? nil : latest[key.folder]
                let limit =
                    max(rival.changedNanoseconds, other?.after.changedNanoseconds ?? .min)
                    + Self.gapNanoseconds
                guard before.changedNanoseconds <= limit,
                    let after = Self.touch(file, past: limit, hasWaited: &hasWaited),
                    after.isSameFile(as: before)
                else { continue }
                touches.append(Touch(path: group.newest.path, before: before, after: after))
                latest[key.folder] = touches.last
            }
        }
        return touches
    }

    private static func touch(_ file: FileName, past limit: Int64, hasWaited: inout Bool)
        -> FileStatus?
    {
        guard utimensat(AT_FDCWD, file.text, touchTimes, AT_SYMLINK_NOFOLLOW) == 0,
            let status = status(of: file)
        else { return nil }
        guard status.changedNanoseconds <= limit, !hasWaited else { return status }
        // Before Linux 6.13, a ctime advances only with the clock's tick.
        hasWaited = true
        FileClock.waitUntilPassed(FileClock.now + 1)
        return touch(file, past: limit, hasWaited: &hasWaited)
    }

    private static func status(of file: FileName) -> FileStatus? {
        Descriptor.workingDirectory.status(of: file)
    }
}

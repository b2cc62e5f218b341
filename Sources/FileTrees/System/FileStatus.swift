import Glibc

/// What `stat` says about a local file, folder or link.
package struct FileStatus: Hashable, Sendable {
    /// The file type; `nil` for a socket, FIFO or device.
    package var kind: TreeEntryKind?
    /// The permission bits and the sticky bit.
    package var mode: UInt32
    /// The size in bytes.
    package var sizeBytes: UInt64
    /// The modification time, in nanoseconds since 1970.
    package var modifiedNanoseconds: Int64
    /// The ctime, in nanoseconds since 1970; every change sets it, and no program can set it back.
    package var changedNanoseconds: Int64
    /// The inode number.
    package var inode: UInt64
}

extension FileStatus {
    init(_ status: stat) {
        switch status.st_mode & S_IFMT {
        case S_IFREG: kind = .file
        case S_IFDIR: kind = .folder
        case S_IFLNK: kind = .link
        default: kind = nil
        }
        mode = status.st_mode & TreeLimits.modeMask
        sizeBytes = UInt64(clamping: status.st_size)
        modifiedNanoseconds = FileClock.nanoseconds(status.st_mtim)
        changedNanoseconds = FileClock.nanoseconds(status.st_ctim)
        inode = UInt64(status.st_ino)
    }

    /// Whether both have the same kind, size and mtime, as a file and its copy do; folders always do.
    func isSameVersion(as other: FileStatus?) -> Bool {
        guard let other, kind == other.kind else { return false }
        return kind == .folder
            || (sizeBytes, modifiedNanoseconds) == (other.sizeBytes, other.modifiedNanoseconds)
    }

    /// Whether both are one unchanged file, which may have been linked or renamed.
    func isSameFile(as other: FileStatus?) -> Bool {
        isSameVersion(as: other) && inode == other?.inode && mode == other?.mode
    }
}

/// The clock with which the kernel stamps files, which advances in ticks.
enum FileClock {
    private static let second: Int64 = 1_000_000_000

    static var now: Int64 {
        var time = timespec()
        clock_gettime(CLOCK_REALTIME_COARSE, &time)
        return nanoseconds(time)
    }

    /// The time between ticks too, for ordering what this machine's clients do.
    static var preciseNow: Int64 {
        var time = timespec()
        clock_gettime(CLOCK_REALTIME, &time)
        return nanoseconds(time)
    }

    /// Guesses the file system's timestamp resolution from one timestamp, erring coarse.
    static func resolution(of timestamp: Int64) -> Int64 {
        if timestamp % second == 0 { return 2 * second }
        return timestamp % (second / 100) == 0 ? second / 100 : 1
    }

    /// Whether a file changed from now on would get a later timestamp than this.
    static func hasPassed(_ timestamp: Int64) -> Bool {
        timestamp <= now - resolution(of: timestamp)
    }

    /// Waits until the file clock is past `timestamp`, but at most about one tick, in case the
    /// clock is set back.
    static func waitUntilPassed(_ timestamp: Int64) {
        for _ in 0..<resolution(of: timestamp) / 1_000_000 + 50 {
            if hasPassed(timestamp) { return }
            usleep(1_000)
        }
    }

    /// Converts to nanoseconds, clamping times outside the years 1678 to 2262.
    static func nanoseconds(_ time: timespec) -> Int64 {
        let bound = Int64.max / second - 1
        return min(max(Int64(time.tv_sec), -bound), bound) * second + Int64(time.tv_nsec)
    }

    /// The argument of `futimens` that sets the mtime and leaves the atime.
    static func times(modified: Int64) -> [timespec] {
        let omit = (1 << 30) - 2
        var (seconds, rest) = modified.quotientAndRemainder(dividingBy: second)
        if rest < 0 { (seconds, rest) = (seconds - 1, rest + second) }
        return [
            timespec(tv_sec: 0, tv_nsec: omit), timespec(tv_sec: Int(seconds), tv_nsec: Int(rest)),
        ]
    }
}

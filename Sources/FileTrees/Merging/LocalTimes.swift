import Glibc

/// Backdates a task's files, so that `make` still notices local edits that the task lacked.
struct LocalTimes {
    /// Later mtimes are compressed into the millisecond that starts at this time.
    private let squeezeStart: Int64?
    private let now: Int64

    private static let millisecond: Int64 = 1_000_000
    /// An mtime further in the future than this is deliberate, not clock skew.
    private static let skewNanosecondsMax: Int64 = 86_400_000_000_000

    init(editNanoseconds: Int64?) {
        squeezeStart = editNanoseconds.map {
            $0 - max(Self.millisecond, FileClock.resolution(of: $0))
        }
        var time = timespec()
        clock_gettime(CLOCK_REALTIME, &time)
        now = FileClock.nanoseconds(time)
    }

    /// Caps the entry's mtime at now, and a file's at just before the local edit.
    ///
    /// - Returns: Whether a file was backdated because of the edit.
    func adjust(_ entry: inout TreeEntry) -> Bool {
        guard entry.modifiedNanoseconds < now + Self.skewNanosecondsMax else { return false }
        entry.modifiedNanoseconds = min(entry.modifiedNanoseconds, now)
        guard entry.kind == .file, let squeezeStart, entry.modifiedNanoseconds > squeezeStart
        else { return false }
        // This keeps the order of files that were written 67 ms apart, over 18 hours.
        let offset = (entry.modifiedNanoseconds >> 26) - (squeezeStart >> 26)
        entry.modifiedNanoseconds = squeezeStart + min(offset, Self.millisecond - 1)
        return true
    }
}

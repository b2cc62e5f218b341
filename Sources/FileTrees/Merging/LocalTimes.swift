import Glibc

/// Dates a task's files so that `make` and its kind notice the local edits that the task did not have.
struct LocalTimes {
    /// Later times are squeezed into the millisecond that begins here.
    private let squeezeStart: Int64?
    private let now: Int64

    private static let millisecond: Int64 = 1_000_000
    /// A time that is further ahead was set on purpose, and not by a node's wrong clock.
    private static let skewNanosecondsMax: Int64 = 86_400_000_000_000

    init(editNanoseconds: Int64?) {
        squeezeStart = editNanoseconds.map {
            $0 - max(Self.millisecond, FileClock.resolution(of: $0))
        }
        var time = timespec()
        clock_gettime(CLOCK_REALTIME, &time)
        now = FileClock.nanoseconds(time)
    }

    /// Moves the entry's time out of the future, and before the edit.
    ///
    /// - Returns: Whether it is a file that the edit has moved.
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

import Glibc

/// Backdates a task's files, so that `make` sees local edits made after the upload as newer.
struct LocalTimes {
    /// Later mtimes are squeezed into the millisecond that starts here.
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

    /// Caps the mtime at now and, for a file, at just before the local edit.
    ///
    /// - Returns: Whether a file was backdated because of the edit.
    func adjust(_ entry: inout TreeEntry) -> Bool {
        guard entry.modifiedNanoseconds < now + Self.skewNanosecondsMax else { return false }
        entry.modifiedNanoseconds = min(entry.modifiedNanoseconds, now)
        guard entry.kind == .file, let squeezeStart, entry.modifiedNanoseconds > squeezeStart
        else { return false }
        // Map each 67 ms to 1 ns, so 18 hours of mtimes fit into 1 ms in order.
        let offset = (entry.modifiedNanoseconds >> 26) - (squeezeStart >> 26)
        entry.modifiedNanoseconds = squeezeStart + min(offset, Self.millisecond - 1)
        return true
    }
}

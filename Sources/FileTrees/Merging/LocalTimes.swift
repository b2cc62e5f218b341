import Glibc

/// Backdates a task's files, so that `make` sees local edits made after the upload as newer.
struct LocalTimes {
    /// The start of the millisecond into which downloaded files are backdated, keeping their order,
    /// so that they are older than the user's local edit.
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

    /// Limits an entry's mtime to the present; if the user edited a local file after the upload,
    /// backdates newer incoming files to just before that edit.
    ///
    /// - Returns: Whether a file was backdated because of the edit.
    func adjust(_ entry: inout TreeEntry) -> Bool {
        guard entry.modifiedNanoseconds < now + Self.skewNanosecondsMax else { return false }
        entry.modifiedNanoseconds = min(entry.modifiedNanoseconds, now)
        guard entry.kind == .file, let squeezeStart, entry.modifiedNanoseconds > squeezeStart
        else { return false }
        // Backdate the files but keep their order: scale 67 ms down to 1 ns, so that 18 hours of
        // mtimes fit into 1 ms.
        let offset = (entry.modifiedNanoseconds >> 26) - (squeezeStart >> 26)
        entry.modifiedNanoseconds = squeezeStart + min(offset, Self.millisecond - 1)
        return true
    }
}

import CShims
import Glibc
import Model
import Synchronization

/// Keeps disk blocks allocated beyond the end of each running log, and detects lost output.
///
/// The monitor silently drops writes that fail on a full disk. Writes into the reserve never fail,
/// so a quiet task loses nothing. Once the reserve is used up and cannot be renewed, a new
/// modification time indicates a write that may have failed.
final class LogReserves: Sendable {
    private struct Log {
        var inode: UInt64 = 0
        /// The offset up to which the log file's disk blocks are allocated.
        var reservedEnd: UInt64 = 0
        /// The file's modification time at the last check, in nanoseconds.
        var changed: Int64?
        /// Whether, at the last check, a write to the log could have failed for lack of disk space.
        var isExposed = false
        /// Whether output was lost and the log has no gap marker for it yet.
        var hasUnmarkedGap = false
        var hadGap = false
    }

    /// The most that the monitor writes at once, in bytes.
    private static let writeSizeBytesMax: UInt64 = 16 << 10

    private let sizeBytes: UInt64
    private let logs = Mutex<[ContainerID: Log]>([:])

    init(segmentSizeBytes: UInt64) { sizeBytes = min(256 << 10, segmentSizeBytes / 2) }

    /// Registers a log, so that the next `renew` preallocates disk space for it.
    func begin(_ id: ContainerID) { logs.withLock { $0[id] = Log() } }

    /// Forgets a log.
    func end(_ id: ContainerID) { logs.withLock { $0[id] = nil } }

    /// Whether a log of this size has used half of its preallocated space.
    func isLow(_ id: ContainerID, sizeBytes size: UInt64) -> Bool {
        logs.withLock { $0[id].map { size + sizeBytes / 2 > $0.reservedEnd } ?? false }
    }

    /// Whether the log has ever lost output.
    func hadGap(_ id: ContainerID) -> Bool { logs.withLock { $0[id]?.hadGap == true } }

    /// Records that the monitor switched to a new file, which has no preallocated space yet.
    func rotated(_ id: ContainerID, hasMarkedGap: Bool) {
        logs.withLock { logs in
            logs[id]?.reservedEnd = 0
            if hasMarkedGap { logs[id]?.hasUnmarkedGap = false }
        }
    }

    /// Preallocates more disk space for a log if little is left; may block.
    ///
    /// - Returns: Whether output was lost and the log has no gap marker for it yet.
    func renew(_ paths: ContainerPaths) -> Bool {
        guard var log = logs.withLock({ $0[paths.id] }) else { return false }
        let path = "\(paths.log)/log"
        guard var status = Files.target(path) else { return log.hasUnmarkedGap }
        let size = UInt64(status.st_size)
        if log.inode != UInt64(status.st_ino) { log.reservedEnd = 0 }
        log.inode = UInt64(status.st_ino)
        let wasWritten = log.changed.map { $0 != status.modifiedNanoseconds } ?? (size > 0)
        let wasExposed = log.isExposed
        if size + sizeBytes / 2 > log.reservedEnd {
            let hasRoom = extend(&log, path, from: size)
            log.isExposed = !hasRoom && size + LogReserves.writeSizeBytesMax / 2 > log.reservedEnd
            // Read the modification time again, since preallocating changed it.
            stat(path, &status)
        }
        log.changed = status.modifiedNanoseconds
        if wasWritten, wasExposed || log.isExposed {
            (log.hasUnmarkedGap, log.hadGap) = (true, true)
        }
        logs.withLock { [log] in if $0[paths.id] != nil { $0[paths.id] = log } }
        return log.hasUnmarkedGap
    }

    /// Whether an ended program's log is within its preallocated space, and never lost output.
    func isWhole(_ paths: ContainerPaths) -> Bool {
        guard let log = logs.withLock({ $0[paths.id] }),
            let status = Files.target("\(paths.log)/log")
        else { return false }
        return !log.hadGap && !log.isExposed && log.inode == UInt64(status.st_ino)
            && UInt64(status.st_size) + LogReserves.writeSizeBytesMax <= log.reservedEnd
    }

    /// Frees the unused preallocated space of a segment that is no longer written.
    static func release(_ path: String) {
        guard let status = Files.target(path), status.st_blocks * 512 > status.st_size + 8_192
        else {
            return
        }
        truncate(path, status.st_size)
    }

    /// Preallocates more of the log file; returns whether the disk has room for more output.
    private func extend(_ log: inout Log, _ path: String, from size: UInt64) -> Bool {
        guard let file = Descriptor(path: path, O_WRONLY) else { return true }
        for length in [sizeBytes, LogReserves.writeSizeBytesMax] {
            if magpie_preallocate(file.number, size, length) == 0 {
                log.reservedEnd = max(log.reservedEnd, size + length)
                return true
            }
            // If preallocation is unsupported, rely on the reported free space.
            guard errno == ENOSPC || errno == EDQUOT else {
                return DiskSpace(of: path)?.isFull != true || !DiskSpace.isMissing(beside: path)
            }
        }
        return false
    }
}

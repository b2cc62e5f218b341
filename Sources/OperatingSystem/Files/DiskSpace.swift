import Glibc

/// The free space on a directory's file system.
package struct DiskSpace: Sendable {
    /// How much can still be written, in bytes.
    package let sizeBytes: UInt64
    /// The size of the file system, in bytes.
    package let totalSizeBytes: UInt64
    /// How many inodes are free; `nil` if the file system has no fixed number.
    package let fileCount: UInt64?
    /// The total number of inodes; 0 if the file system has no fixed number.
    package let totalFileCount: UInt64
    /// Whether the file system is read-only, as after an ext4 error.
    package let isReadOnly: Bool

    /// The free bytes that a node needs for its first start, and to accept tasks.
    package static let sizeBytesMin: UInt64 = 64 << 20
    /// The free inodes that a node needs to accept tasks: it may claim 64 tasks at once, and each
    /// needs about a dozen inodes to start.
    package static let fileCountMin: UInt64 = 1_024

    /// The `DiskLedger` thresholds, in bytes, at which tasks that fill the disk are stopped.
    package static func thresholds(total: UInt64) -> (
        floor: UInt64, floorMin: UInt64, significant: UInt64
    ) {
        let floorMin = sizeBytesMin + (32 << 20)
        return (floorMin + min(total / 32, 1 << 30), floorMin, 16 << 20)
    }

    /// Calls `statvfs`; `nil` if it fails.
    package init?(of directory: String) {
        var status = statvfs()
        guard statvfs(directory, &status) == 0 else { return nil }
        self.init(status)
    }

    /// Converts the result of `statvfs`.
    init(_ status: statvfs) {
        sizeBytes = UInt64(status.f_bavail) * UInt64(status.f_frsize)
        totalSizeBytes = UInt64(status.f_blocks) * UInt64(status.f_frsize)
        // File systems without an inode limit, such as btrfs, report 0.
        fileCount = status.f_files == 0 ? nil : UInt64(status.f_favail)
        totalFileCount = UInt64(status.f_files)
        isReadOnly = UInt64(status.f_flag) & UInt64(ST_RDONLY) != 0
    }

    /// Whether a full disk or a user quota prevents writing a small file beside `path`.
    ///
    /// `statvfs` does not report quotas, so this creates and removes a test file.
    package static func isMissing(beside path: String) -> Bool {
        let probe = path + ".room"
        defer { unlink(probe) }
        return [ENOSPC, EDQUOT].contains(Files.send([0], to: probe, flags: O_CREAT | O_TRUNC))
    }

    /// Whether the disk is too full, or read-only, to accept more work.
    package var isFull: Bool {
        isReadOnly || sizeBytes < DiskSpace.sizeBytesMin
            || fileCount.map { $0 < DiskSpace.fileCountMin } == true
    }
}

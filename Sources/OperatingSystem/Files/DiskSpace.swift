import Glibc

/// The free space on a directory's file system.
package struct DiskSpace: Sendable {
    /// How much can still be written, in bytes.
    package let sizeBytes: UInt64
    /// The size of the file system, in bytes.
    package let totalSizeBytes: UInt64
    /// How many files can still be made; `nil` where nobody counts them.
    package let fileCount: UInt64?
    /// How many files the file system can hold; 0 where nobody counts them.
    package let totalFileCount: UInt64
    /// Whether nothing can be changed there, as after an error that ext4 has met.
    package let isReadOnly: Bool

    /// With less room than this a node neither begins its life nor takes in tasks, in bytes.
    package static let sizeBytesMin: UInt64 = 64 << 20
    /// With room for fewer files than this a node takes in no tasks: a container has about a dozen
    /// before its program begins, and 64 may be claimed at once.
    package static let fileCountMin: UInt64 = 1_024

    /// When tasks are stopped on a disk of this size, in bytes; see `DiskLedger`.
    package static func thresholds(total: UInt64) -> (
        floor: UInt64, floorMin: UInt64, significant: UInt64
    ) {
        let floorMin = sizeBytesMin + (32 << 20)
        return (floorMin + min(total / 32, 1 << 30), floorMin, 16 << 20)
    }

    /// Asks the file system; `nil` when it gives no answer.
    package init?(of directory: String) {
        var status = statvfs()
        guard statvfs(directory, &status) == 0 else { return nil }
        self.init(status)
    }

    /// Reads the file system's answer.
    init(_ status: statvfs) {
        sizeBytes = UInt64(status.f_bavail) * UInt64(status.f_frsize)
        totalSizeBytes = UInt64(status.f_blocks) * UInt64(status.f_frsize)
        // btrfs and others have no fixed number of files, and say 0.
        fileCount = status.f_files == 0 ? nil : UInt64(status.f_favail)
        totalFileCount = UInt64(status.f_files)
        isReadOnly = UInt64(status.f_flag) & UInt64(ST_RDONLY) != 0
    }

    /// Whether there is no room for a small file beside another one, by the disk or by its user's quota.
    ///
    /// The file system's answer says nothing of such quotas: a file is made, and removed.
    package static func isMissing(beside path: String) -> Bool {
        let probe = path + ".room"
        defer { unlink(probe) }
        return [ENOSPC, EDQUOT].contains(Files.send([0], to: probe, flags: O_CREAT | O_TRUNC))
    }

    /// Whether a node should take in nothing more.
    package var isFull: Bool {
        isReadOnly || sizeBytes < DiskSpace.sizeBytesMin
            || fileCount.map { $0 < DiskSpace.fileCountMin } == true
    }
}

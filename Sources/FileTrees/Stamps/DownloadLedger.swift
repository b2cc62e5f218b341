import Glibc
import Model

/// Remembers the files that downloads wrote on this machine, wherever they are.
///
/// A record is the fingerprint of a file's status, which any change makes obsolete, and a hash of its
/// author. Records are appended to one of several files, so downloads can run side by side and each reads
/// only what it needs. A lost or damaged record makes a file count as the user's own, which is safe.
final class DownloadLedger {
    private let folder: String?
    /// The authors by fingerprint, of the files that were read and of this process's records.
    private var authors: [UInt64: UInt64] = [:]
    private var loadedShards: Set<UInt64> = []
    private var unsaved: [UInt64: ByteWriter] = [:]
    private var unsavedCount = 0

    /// A full file loses its older half; together they hold two million records.
    static let shardSizeBytesMax = 512 << 10
    private static let shardCount: UInt64 = 64
    private static let recordSizeBytes = 16
    private static let unsavedCountMax = 4_096

    /// Without a folder, the records last as long as this object.
    init(folder: String?) {
        self.folder = folder
    }

    func author(of status: FileStatus) -> UInt64? {
        let shard = Self.shard(of: status)
        if let folder, loadedShards.insert(shard).inserted {
            var reader = ByteReader(Self.records(in: "\(folder)/\(shard)"))
            while let file = try? reader.fixed64(), let author = try? reader.fixed64() {
                authors[file] = author
            }
        }
        return authors[status.fingerprint]
    }

    func add(_ status: FileStatus, author: UInt64) {
        authors[status.fingerprint] = author
        unsaved[Self.shard(of: status), default: ByteWriter()].fixed64(status.fingerprint)
        unsaved[Self.shard(of: status)]?.fixed64(author)
        unsavedCount += 1
        if unsavedCount >= Self.unsavedCountMax { save() }
    }

    func save() {
        defer { (unsaved, unsavedCount) = ([:], 0) }
        guard let folder else { return }
        for (shard, records) in unsaved { Self.append(records.bytes, to: "\(folder)/\(shard)") }
    }

    /// Files that are written together have close inodes, and so share a shard.
    private static func shard(of status: FileStatus) -> UInt64 {
        FileStatus.mixed(status.inode >> 8) % shardCount
    }

    private static func records(in path: String) -> [UInt8] {
        guard let file = Descriptor.workingDirectory.openFile(FileName(path)),
            let sizeBytes = file.status?.sizeBytes
        else { return [] }
        let count = Int(min(sizeBytes, UInt64(2 * shardSizeBytesMax)))
        return file.read(count: count - count % recordSizeBytes) ?? []
    }

    private static func append(_ records: [UInt8], to path: String) {
        let sizeBytes = Int(Descriptor.workingDirectory.status(of: FileName(path))?.sizeBytes ?? 0)
        var kept: ArraySlice<UInt8> = []
        // A write that was cut off would shift all later records.
        if sizeBytes + records.count > shardSizeBytesMax || sizeBytes % recordSizeBytes != 0 {
            kept = self.records(in: path).suffix(shardSizeBytesMax / 2)
            unlink(path)
        }
        _ = Descriptor.workingDirectory.openToAppend(FileName(path))?.write(kept + records)
    }
}

extension FileStatus {
    /// A hash that any change of the file changes, and that is the same in every process.
    var fingerprint: UInt64 {
        let times = [modifiedNanoseconds, changedNanoseconds].map { UInt64(bitPattern: $0) }
        return ([inode, sizeBytes, UInt64(mode)] + times).reduce(0) { Self.mixed($0 ^ $1) }
    }

    /// A step of SplitMix64.
    fileprivate static func mixed(_ value: UInt64) -> UInt64 {
        var value = value &+ 0x9E37_79B9_7F4A_7C15
        value = (value ^ (value >> 30)) &* 0xBF58_476D_1CE4_E5B9
        value = (value ^ (value >> 27)) &* 0x94D0_49BB_1331_11EB
        return value ^ (value >> 31)
    }
}

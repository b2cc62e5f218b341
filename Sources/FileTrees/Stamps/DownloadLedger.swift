import Glibc
import Model

/// Remembers all files that downloads wrote on this machine, in any folder.
///
/// For a file, it records a hash of the `stat` data, which any change invalidates, and a hash of
/// the task that produced the file. For an extent, it records a checksum of the content. Records
/// are appended to shard files, so downloads can run concurrently and read only what they need.
/// Losing a record is safe: the file then counts as the user's own, and is fetched again.
final class DownloadLedger {
    /// What else a file's records can say, beside its author.
    enum Detail: UInt64 {
        /// The hash of the task whose chunk or rank is the author.
        case group = 1
        /// The number of the author's attempt, if it is not the first.
        case attempt
        /// The file's fingerprint before a download replaced it and was taken back.
        case formerSelf
        /// 1 if the file is from a task that had not ended.
        case unfinished
    }

    private let folder: String?
    /// The records from the loaded shards, and those that this process added.
    private var values: [UInt64: UInt64] = [:]
    private var loadedShards: Set<UInt64> = []
    private var unsaved: [UInt64: ByteWriter] = [:]
    private var unsavedCount = 0

    /// The size at which a shard (one of the ledger's files) discards the older half of its
    /// records.
    ///
    /// Together, the shards hold two million file records and as many extent records.
    static let shardSizeBytesMax = 512 << 10
    private static let shardCount: UInt64 = 64
    /// The number of the ledger file (shard) for records about whole tasks; shards with lower
    /// numbers record files and extents.
    private static let factShard = 2 * shardCount
    private static let recordSizeBytes = 16
    private static let unsavedCountMax = 4_096

    /// Opens the ledger in `folder`; with `nil`, the records are kept only in memory.
    init(folder: String?) {
        self.folder = folder
    }

    func author(of status: FileStatus) -> UInt64? {
        value(of: status.fingerprint, in: Self.shard(of: status))
    }

    func add(_ status: FileStatus, author: UInt64) {
        add(status.fingerprint, author, to: Self.shard(of: status))
    }

    /// A detail about a file, or about the `former` fingerprint of the same inode.
    func value(of detail: Detail, for status: FileStatus, former: UInt64? = nil) -> UInt64? {
        value(of: (former ?? status.fingerprint) ^ detail.rawValue, in: Self.shard(of: status))
    }

    func add(_ detail: Detail, _ value: UInt64, for status: FileStatus) {
        add(status.fingerprint ^ detail.rawValue, value, to: Self.shard(of: status))
    }

    /// Whether a key was added by `add(mark:)`.
    func has(mark key: UInt64) -> Bool { value(of: key, in: key % Self.shardCount) != nil }

    /// Adds a key that is saved, and forgotten, with the records of files.
    func add(mark key: UInt64) { add(key, 0, to: key % Self.shardCount) }

    func checksum(of extent: Extent) -> UInt64? {
        value(of: Self.key(of: extent), in: Self.shard(of: extent))
    }

    func add(_ extent: Extent, checksum: UInt64) {
        add(Self.key(of: extent), checksum, to: Self.shard(of: extent))
        // Save after each blob, in case the download is killed.
        if extent.offset + extent.length == extent.blobSizeBytes { save() }
    }

    func value(ofFact key: UInt64) -> UInt64? { value(of: key, in: Self.factShard) }

    func add(fact key: UInt64, _ value: UInt64) {
        add(key, value, to: Self.factShard)
        save()
    }

    private func value(of key: UInt64, in shard: UInt64) -> UInt64? {
        if let folder, loadedShards.insert(shard).inserted {
            var reader = ByteReader(Self.records(in: "\(folder)/\(shard)"))
            while let key = try? reader.fixed64(), let value = try? reader.fixed64() {
                values[key] = value
            }
        }
        return values[key]
    }

    private func add(_ key: UInt64, _ value: UInt64, to shard: UInt64) {
        values[key] = value
        unsaved[shard, default: ByteWriter()].fixed64(key)
        unsaved[shard]?.fixed64(value)
        unsavedCount += 1
        if unsavedCount >= Self.unsavedCountMax { save() }
    }

    func save() {
        defer { (unsaved, unsavedCount) = ([:], 0) }
        guard let folder else { return }
        for (shard, records) in unsaved { Self.append(records.bytes, to: "\(folder)/\(shard)") }
    }

    /// The ledger shard for a file, chosen by inode so that files written together share a shard.
    private static func shard(of status: FileStatus) -> UInt64 {
        FileStatus.mixed(status.inode >> 8) % shardCount
    }

    private static func shard(of extent: Extent) -> UInt64 {
        shardCount + extent.blob.key % shardCount
    }

    private static func key(of extent: Extent) -> UInt64 {
        extent.blob.key ^ FileStatus.mixed(UInt64(extent.offset << 32 | extent.length))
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
        // Rewrite a full shard, or one with a torn write, which would misalign later records.
        if sizeBytes + records.count > shardSizeBytesMax || sizeBytes % recordSizeBytes != 0 {
            kept = self.records(in: path).suffix(shardSizeBytesMax / 2)
            unlink(path)
        }
        _ = Descriptor.workingDirectory.openToAppend(FileName(path))?.write(kept + records)
    }
}

extension FileStatus {
    /// A hash of the file's status; it changes when the file does, and all processes compute the
    /// same value.
    var fingerprint: UInt64 {
        let times = [modifiedNanoseconds, changedNanoseconds].map { UInt64(bitPattern: $0) }
        return ([inode, sizeBytes, UInt64(mode)] + times).reduce(0) { Self.mixed($0 ^ $1) }
    }

    /// A step of SplitMix64.
    static func mixed(_ value: UInt64) -> UInt64 {
        var value = value &+ 0x9E37_79B9_7F4A_7C15
        value = (value ^ (value >> 30)) &* 0xBF58_476D_1CE4_E5B9
        value = (value ^ (value >> 27)) &* 0x94D0_49BB_1331_11EB
        return value ^ (value >> 31)
    }
}

import Model

/// A local entry's status when it was packed or unpacked, and where its content is stored.
struct Stamp: Hashable, Sendable {
    var path: TreePath
    var status: FileStatus
    /// The blob ranges that hold the file's content.
    ///
    /// Empty if the stamp was made by unpacking, or if the file could still be edited without
    /// changing `status`.
    var extents: [Extent] = []
    /// Whether the file was uploaded although Git ignores it; Git then has no copy of it.
    var isIgnored = false

    /// The most extents of one file: enough for the largest file that a tree may have.
    static let extentCountMax =
        TreeLimits.dataSizeBytesMax / UInt64(FileSplitter.pieceSizeBytesMin) + 1

    /// Adds the file's next extent.
    mutating func add(_ extent: Extent) { extents.append(extent) }

    /// Whether the extents make up the whole file.
    var isComplete: Bool { extents.reduce(0) { $0 + UInt64($1.length) } == status.sizeBytes }
}

/// A batch of stamps with one checksum.
struct StampFrame {
    private var writer = ByteWriter()
    private var extents = ExtentEncoder()

    /// The largest frame: enough for one stamp with the maximum number of extents.
    static let sizeBytesMax: UInt64 = 1 << 30
    /// The mode bit that stores `isIgnored`; older clients see such a file as changed.
    private static let ignoredBit: UInt32 = 1 << 20

    var content: [UInt8] { writer.bytes }
    var isFull: Bool { writer.bytes.count >= 64 << 10 }

    mutating func append(_ stamp: Stamp) {
        writer.blob(stamp.path.bytes)
        var status = stamp.status
        if stamp.isIgnored { status.mode |= Self.ignoredBit }
        status.encode(into: &writer)
        writer.varint(UInt64(stamp.extents.count))
        for extent in stamp.extents { extents.write(extent, to: &writer) }
    }

    static func stamps(in content: [UInt8]) throws(CodecError) -> [Stamp] {
        var reader = ByteReader(content)
        var extents = ExtentDecoder()
        var stamps: [Stamp] = []
        stamps.reserveCapacity(min(content.count / 48, 2_048))
        while reader.remaining > 0 {
            let path = try TreePath(from: &reader)
            let status = try FileStatus(from: &reader)
            var stamp = Stamp(path: path, status: status, isIgnored: status.mode & ignoredBit != 0)
            stamp.status.mode &= ~ignoredBit
            for _ in 0..<(try reader.varint(max: Stamp.extentCountMax)) {
                stamp.extents.append(try extents.read(from: &reader))
            }
            stamps.append(stamp)
        }
        return stamps
    }
}

extension FileStatus {
    init(from reader: inout ByteReader) throws(CodecError) {
        self.init(
            kind: TreeEntryKind(rawValue: try reader.byte()), mode: try reader.varint32(),
            sizeBytes: try reader.varint(), modifiedNanoseconds: try reader.signed(),
            changedNanoseconds: try reader.signed(), inode: try reader.varint())
    }

    func encode(into writer: inout ByteWriter) {
        writer.byte(kind?.rawValue ?? .max)
        writer.varint(UInt64(mode))
        writer.varint(sizeBytes)
        writer.signed(modifiedNanoseconds)
        writer.signed(changedNanoseconds)
        writer.varint(inode)
    }
}

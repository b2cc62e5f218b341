import Model

/// One item of a manifest; a file's extents follow its entry, and may continue on later pages.
enum ManifestRecord: Hashable, Sendable {
    case entry(TreeEntry)
    case extent(Extent)
}

/// The content of one page of a manifest: the letter `P`, then records.
struct ManifestPage {
    private var writer = ByteWriter()
    private var extents = ExtentEncoder()
    private(set) var recordCount = 0

    static let sizeBytesMax = 256 << 10
    static let recordCountMax = 1_024

    private static let mark = UInt8(ascii: "P")
    /// The tag of an extent record; entries use the raw values of `TreeEntryKind`.
    private static let extentTag: UInt8 = 3

    init() {
        writer.byte(Self.mark)
    }

    var content: [UInt8] { writer.bytes }

    /// Whether another record might not fit.
    var isFull: Bool {
        recordCount >= Self.recordCountMax
            || writer.bytes.count > Self.sizeBytesMax - 3 * TreeLimits.pathSizeBytesMax
    }

    mutating func append(_ record: ManifestRecord) {
        recordCount += 1
        switch record {
        case .entry(let entry):
            writer.byte(entry.kind.rawValue)
            writer.blob(entry.path.bytes)
            writer.varint(UInt64(entry.mode))
            writer.signed(entry.modifiedNanoseconds)
            if entry.kind == .link { writer.blob(entry.linkTarget) }
        case .extent(let extent):
            writer.byte(Self.extentTag)
            extents.write(extent, to: &writer)
        }
    }

    static func records(
        inBlob stored: [UInt8], codec: BlobCodec
    ) throws(FileTreeError) -> [ManifestRecord] {
        let content = try codec.decode(stored, sizeBytesMax: sizeBytesMax)
        do {
            return try records(in: content)
        } catch {
            throw .damaged("a page of its manifest has an invalid path or record")
        }
    }

    static func records(in content: ArraySlice<UInt8>) throws(CodecError) -> [ManifestRecord] {
        var reader = ByteReader(content)
        var extents = ExtentDecoder()
        var records: [ManifestRecord] = []
        guard try reader.byte() == mark else { throw .malformed }
        repeat {
            guard records.count < recordCountMax else { throw .outOfBounds }
            let tag = try reader.byte()
            if tag == extentTag {
                records.append(.extent(try extents.read(from: &reader)))
            } else {
                guard let kind = TreeEntryKind(rawValue: tag) else { throw .malformed }
                records.append(.entry(try entry(kind, from: &reader)))
            }
        } while reader.remaining > 0
        return records
    }

    private static func entry(
        _ kind: TreeEntryKind, from reader: inout ByteReader
    ) throws(CodecError) -> TreeEntry {
        var entry = TreeEntry(
            path: try TreePath(from: &reader), kind: kind,
            mode: UInt32(try reader.varint(max: UInt64(TreeLimits.modeMask))),
            modifiedNanoseconds: try reader.signed())
        if kind == .link {
            entry.linkTarget = Array(try reader.blob(max: TreeLimits.pathSizeBytesMax))
            guard !entry.linkTarget.isEmpty, !entry.linkTarget.contains(0) else { throw .malformed }
        }
        return entry
    }
}

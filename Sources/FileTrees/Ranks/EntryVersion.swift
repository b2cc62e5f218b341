import Model

/// The metadata that is compared to detect whether a rank changed an entry.
package struct EntryVersion: Hashable, Sendable {
    private var kind: TreeEntryKind
    private var mode: UInt32
    private var sizeBytes: UInt64
    private var modifiedNanoseconds: Int64
    /// The content digest; `nil` for a folder, and for an entry that the rank started with.
    var content: BlobDigest?

    /// The version of a local entry; `nil` for a socket, FIFO or device.
    package init?(_ status: FileStatus) {
        guard let kind = status.kind else { return nil }
        (self.kind, mode, modifiedNanoseconds) = (kind, status.mode, status.modifiedNanoseconds)
        sizeBytes = kind == .file ? status.sizeBytes : 0
    }

    init(_ entry: TreeEntry) {
        (kind, mode, sizeBytes) = (entry.kind, entry.mode, entry.sizeBytes)
        modifiedNanoseconds = entry.modifiedNanoseconds
    }
}

extension [TreePath: EntryVersion] {
    func encode(into writer: inout ByteWriter) {
        writer.list(sorted { $0.key < $1.key }) {
            $0.blob($1.key.bytes)
            $1.value.encode(into: &$0)
        }
    }

    init(versionsFrom reader: inout ByteReader) throws(CodecError) {
        let pairs = try reader.list(max: Int(TreeLimits.entryCountMax)) {
            (reader) throws(CodecError) in
            (try TreePath(from: &reader), try EntryVersion(from: &reader))
        }
        self.init(pairs) { first, _ in first }
    }
}

extension EntryVersion {
    fileprivate func encode(into writer: inout ByteWriter) {
        writer.byte(kind.rawValue)
        writer.varint(UInt64(mode))
        writer.varint(sizeBytes)
        writer.signed(modifiedNanoseconds)
        writer.bool(content != nil)
        content?.encode(into: &writer)
    }

    fileprivate init(from reader: inout ByteReader) throws(CodecError) {
        guard let kind = TreeEntryKind(rawValue: try reader.byte()) else { throw .malformed }
        self.kind = kind
        mode = try reader.varint32()
        sizeBytes = try reader.varint()
        modifiedNanoseconds = try reader.signed()
        content = try reader.bool() ? try BlobDigest(from: &reader) : nil
    }
}

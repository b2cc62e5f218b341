import Model

/// One change that the user has made.
struct Edit: Equatable {
    struct Content: Equatable {
        let kind: TreeEntryKind
        let mode: UInt32
        let sizeBytes: UInt64
        /// Of a file's content, or a link's target.
        let checksum: UInt64
        var linkTarget: [UInt8] = []
    }

    let path: TreePath
    /// `nil` for a deletion.
    let content: Content?
    /// The task's versions that it may replace.
    let replaces: KnownVersions
}

/// What the client writes to `EditReceiver`, which answers each `apply` with an `EditReply`.
///
/// Both are sent as their size, in 8 bytes, and their content. The first byte says which case it is.
enum EditMessage: Equatable {
    /// The content of a file follows, and then its `apply`.
    case begin(TreePath)
    case data(ArraySlice<UInt8>)
    case apply(Edit)

    static let sizeBytesMax = 1 << 20

    init(_ body: ArraySlice<UInt8>) throws(CodecError) {
        var reader = ByteReader(body)
        switch try reader.byte() {
        case 1: self = .begin(try TreePath(syncedFrom: &reader))
        case 2: self = .data(reader.rest())
        case 3:
            let (path, replaces) = (
                try TreePath(syncedFrom: &reader), try KnownVersions(from: &reader)
            )
            var content: Edit.Content?
            if try reader.bool() {
                guard let kind = TreeEntryKind(rawValue: try reader.byte()) else {
                    throw .malformed
                }
                content = Edit.Content(
                    kind: kind, mode: try reader.varint32() & TreeLimits.modeMask,
                    sizeBytes: try reader.varint(),
                    checksum: try reader.fixed64(),
                    linkTarget: Array(try reader.blob(max: TreeLimits.pathSizeBytesMax)))
            }
            self = .apply(Edit(path: path, content: content, replaces: replaces))
        default: throw .malformed
        }
    }

    var framed: [UInt8] {
        .framed { writer in
            switch self {
            case .begin(let path):
                writer.byte(1)
                writer.blob(path.bytes)
            case .data(let bytes):
                writer.byte(2)
                writer.raw(bytes)
            case .apply(let edit):
                writer.byte(3)
                writer.blob(edit.path.bytes)
                edit.replaces.encode(into: &writer)
                writer.bool(edit.content != nil)
                guard let content = edit.content else { return }
                writer.byte(content.kind.rawValue)
                writer.varint(UInt64(content.mode))
                writer.varint(content.sizeBytes)
                writer.fixed64(content.checksum)
                writer.blob(content.linkTarget)
            }
        }
    }
}

/// What has become of an edit in the task.
enum EditReply: Equatable {
    /// The task has the user's version now, or like the user has none.
    case done(FileVersion?)
    /// The file's content must come, or come again.
    case wanted
    /// The task has a version that the user has never had, which stays.
    case differs(FileVersion)
    case failed(String)

    /// Reads replies up to the first that is incomplete.
    static func all(in bytes: [UInt8]) -> [EditReply] {
        var (reader, replies) = (ByteReader(bytes), [EditReply]())
        while let size = try? reader.fixed64(), let body = try? reader.raw(Int(clamping: size)),
            let reply = try? EditReply(body)
        {
            replies.append(reply)
        }
        return replies
    }

    private init(_ body: ArraySlice<UInt8>) throws(CodecError) {
        var reader = ByteReader(body)
        switch try reader.byte() {
        case 1: self = .done(try reader.bool() ? try FileVersion(from: &reader) : nil)
        case 2: self = .wanted
        case 3: self = .differs(try FileVersion(from: &reader))
        case 4: self = .failed(try reader.string(max: EditMessage.sizeBytesMax))
        default: throw .malformed
        }
    }

    var framed: [UInt8] {
        .framed { writer in
            switch self {
            case .done(let version):
                writer.byte(1)
                writer.bool(version != nil)
                version?.encode(into: &writer)
            case .wanted: writer.byte(2)
            case .differs(let version):
                writer.byte(3)
                version.encode(into: &writer)
            case .failed(let cause):
                writer.byte(4)
                writer.string(cause)
            }
        }
    }
}

extension [UInt8] {
    fileprivate static func framed(_ write: (inout ByteWriter) -> Void) -> [UInt8] {
        var (body, frame) = (ByteWriter(), ByteWriter())
        write(&body)
        frame.fixed64(UInt64(body.bytes.count))
        return frame.bytes + body.bytes
    }
}

extension LocalFile {
    /// The checksum of a file's content, or of a link's target; `nil` if it cannot be read.
    func contentChecksum(being status: FileStatus) -> UInt64? {
        switch status.kind {
        case .file: try? checksum(sizeBytes: status.sizeBytes)
        case .link: folder.file.linkTarget(of: FileName(name)).map { Checksum($0[...]).value }
        default: nil
        }
    }
}

import Model

/// Identifies a version of a file in a task by its size and mtime, which trees preserve.
struct FileVersion: Hashable, Sendable {
    let kind: TreeEntryKind
    let sizeBytes: UInt64
    let modifiedNanoseconds: Int64

    /// All folders are one version.
    init(_ kind: TreeEntryKind, sizeBytes: UInt64, modifiedNanoseconds: Int64) {
        self.kind = kind
        self.sizeBytes = kind == .file ? sizeBytes : 0
        self.modifiedNanoseconds = kind == .folder ? 0 : modifiedNanoseconds
    }

    init(_ entry: TreeEntry) {
        self.init(
            entry.kind, sizeBytes: entry.sizeBytes, modifiedNanoseconds: entry.modifiedNanoseconds)
    }

    /// A socket or device counts as an empty file.
    init(_ status: FileStatus) {
        self.init(
            status.kind ?? .file, sizeBytes: status.sizeBytes,
            modifiedNanoseconds: status.modifiedNanoseconds)
    }

    init(from reader: inout ByteReader) throws(CodecError) {
        guard let kind = TreeEntryKind(rawValue: try reader.byte()) else { throw .malformed }
        self.init(kind, sizeBytes: try reader.varint(), modifiedNanoseconds: try reader.signed())
    }

    func encode(into writer: inout ByteWriter) {
        writer.byte(kind.rawValue)
        writer.varint(sizeBytes)
        writer.signed(modifiedNanoseconds)
    }
}

/// The versions of a task's file that the user has had, and that an edit may therefore replace.
struct KnownVersions: Equatable, Sendable {
    private(set) var versions: [FileVersion] = []
    /// Those of the edits; each is recorded before it is sent, since the reply may be lost.
    private(set) var checksums: [UInt64] = []

    /// How many of each are kept; the oldest go first.
    private static let countMax = 64

    init() {}

    mutating func add(_ version: FileVersion) {
        versions = versions.filter { $0 != version }.suffix(Self.countMax - 1) + [version]
    }

    mutating func add(checksum: UInt64) {
        checksums = checksums.filter { $0 != checksum }.suffix(Self.countMax - 1) + [checksum]
    }

    func contains(_ version: FileVersion, checksum: @autoclosure () -> UInt64?) -> Bool {
        versions.contains(version)
            || !checksums.isEmpty && checksum().map(checksums.contains) == true
    }

    init(from reader: inout ByteReader) throws(CodecError) {
        versions = try reader.list(max: Self.countMax) { (reader) throws(CodecError) in
            try .init(from: &reader)
        }
        checksums = try reader.list(max: Self.countMax) { (reader) throws(CodecError) in
            try reader.fixed64()
        }
    }

    func encode(into writer: inout ByteWriter) {
        writer.list(versions) { $1.encode(into: &$0) }
        writer.list(checksums) { $0.fixed64($1) }
    }
}

/// What this machine and a task have last exchanged at one path.
struct SyncEntry: Equatable {
    enum State: UInt8 {
        /// Both sides have the version of the submission.
        case input
        /// Both sides have the user's edit; or neither has the file.
        case sent
        /// Both sides have the task's version.
        case fetched
        /// The task may lack the local version.
        case due
        /// The task has a version of its own, which has not come yet.
        case refused
        /// Each side has a version of its own, and the task's lies beside the local one.
        case disputed
        /// The sides differ, and the user has been told.
        case apart
    }

    var state: State
    /// The local file at that exchange; `nil` if there was none.
    var local: FileStatus?
    /// The task's version then.
    var task: FileVersion?
    /// The version of the submission.
    var input: FileVersion?
    var known = KnownVersions()
    /// The Unix time of the exchange, by this machine's clock.
    var nanoseconds: Int64 = 0

    /// Whether the user has sent a version since the task's last came.
    var hasEdit: Bool { state == .sent || state == .due || state == .refused }

    /// What an edit may replace; a new attempt may have gone back to the input.
    var replaceable: KnownVersions {
        var all = known
        input.map { all.add($0) }
        return all
    }

    /// Whether the local file is as it was then.
    func isCurrent(_ status: FileStatus?) -> Bool {
        guard let status, let local else { return status == local }
        return status == local || status.kind == .folder && local.kind == .folder
    }
}

extension SyncEntry {
    init(from reader: inout ByteReader) throws(CodecError) {
        guard let state = State(rawValue: try reader.byte()) else { throw .malformed }
        self.state = state
        local = try reader.bool() ? try FileStatus(from: &reader) : nil
        task = try reader.bool() ? try FileVersion(from: &reader) : nil
        input = try reader.bool() ? try FileVersion(from: &reader) : nil
        (known, nanoseconds) = (try KnownVersions(from: &reader), try reader.signed())
    }

    func encode(into writer: inout ByteWriter) {
        writer.byte(state.rawValue)
        writer.bool(local != nil)
        local?.encode(into: &writer)
        for version in [task, input] {
            writer.bool(version != nil)
            version?.encode(into: &writer)
        }
        known.encode(into: &writer)
        writer.signed(nanoseconds)
    }
}

import Model

/// All that one download has done to one local path.
struct JournalEntry: Equatable {
    /// Where the content from before the download is.
    enum Version: Equatable {
        case nowhere
        /// The local file still has it, or begins with it.
        case inPlace
        case kept(TreePath)
    }

    /// The entry of a running task's tree that the path has got, which is not final yet.
    struct Round: Equatable {
        let writer: Int
        let attempt: Int
        let path: TreePath
        let mode: UInt32
    }

    /// The real path, without its first slash.
    let path: TreePath
    /// What was there before the download.
    var before: FileStatus?
    var version = Version.nowhere
    /// A second hard link to a version in `.magpie/replaced`, which `git clean` cannot reach.
    var spare: TreePath?
    /// Whether the download has changed the old file itself: its mode, its time or its length.
    var isAltered = false
    /// The checksum of the old content, if the download has appended to it.
    var checksum: UInt64?
    /// What the latest change leaves; the journal has it before the folder does.
    var after: FileStatus?
    /// The checksum of that file, by which `undo` knows it after `git stash pop` or `touch`.
    var afterChecksum: UInt64?
    /// What the latest change found, which is still there if the client died just then.
    var previous: FileStatus?
    var round: Round?

    /// Whether the path is again as it was before the download.
    var isTakenBack: Bool {
        guard let before else { return after == nil }
        return version == .inPlace && !isAltered && before.isSameVersion(as: after)
    }

    /// Whether the path had or has a file or link, and not only a folder.
    var isOfFile: Bool { [before, after].contains { $0 != nil && $0?.kind != .folder } }

    /// Whether `local` is what the download has left, or a copy of it that an `undo` has put back.
    ///
    /// A copy of `previous` is not: something later has put it there.
    func leaves(_ local: FileStatus) -> Bool {
        local.isSameVersion(as: after)
            || local.isSameVersion(as: previous)
                && (local.kind == .folder || local.inode == previous?.inode)
    }
}

extension JournalEntry {
    private static let pathSizeBytesMax = 4 * TreeLimits.pathSizeBytesMax

    init(from reader: inout ByteReader) throws(CodecError) {
        func readPath() throws(CodecError) -> TreePath {
            TreePath(unchecked: Array(try reader.blob(max: Self.pathSizeBytesMax)))
        }
        path = try readPath()
        before = try reader.bool() ? try FileStatus(from: &reader) : nil
        after = try reader.bool() ? try FileStatus(from: &reader) : nil
        previous = try reader.bool() ? try FileStatus(from: &reader) : nil
        switch try reader.byte() {
        case 0: version = .nowhere
        case 1: version = .inPlace
        case 2: version = .kept(try readPath())
        default: throw .malformed
        }
        spare = try reader.bool() ? try readPath() : nil
        isAltered = try reader.bool()
        checksum = try reader.bool() ? try reader.fixed64() : nil
        afterChecksum = try reader.bool() ? try reader.fixed64() : nil
        guard try reader.bool() else { return }
        round = Round(
            writer: Int(try reader.signed()), attempt: Int(try reader.signed()),
            path: try readPath(),
            mode: try reader.varint32())
    }

    func encode(into writer: inout ByteWriter) {
        writer.blob(path.bytes)
        for status in [before, after, previous] {
            writer.bool(status != nil)
            status?.encode(into: &writer)
        }
        writer.byte(version == .nowhere ? 0 : version == .inPlace ? 1 : 2)
        if case .kept(let place) = version { writer.blob(place.bytes) }
        writer.bool(spare != nil)
        if let spare { writer.blob(spare.bytes) }
        writer.bool(isAltered)
        for sum in [checksum, afterChecksum] {
            writer.bool(sum != nil)
            if let sum { writer.fixed64(sum) }
        }
        writer.bool(round != nil)
        guard let round else { return }
        writer.signed(Int64(round.writer))
        writer.signed(Int64(round.attempt))
        writer.blob(round.path.bytes)
        writer.varint(UInt64(round.mode))
    }
}

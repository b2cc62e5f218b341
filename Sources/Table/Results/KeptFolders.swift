package import Model

/// The `/work` folders of a task's attempts that nodes keep outside the blob store; grow-only.
///
/// Earlier releases do not know this record field, and merge it by keeping the larger encoding. So
/// this type's merge must never yield a smaller encoding, and sorts the entries by their bytes.
package struct KeptFolders: Hashable, Sendable {
    /// Whether a kept folder is still on its node, or why it was deleted.
    package enum State: UInt8, Sendable {
        case kept = 0
        /// The node removed the folder to free disk space.
        case removed = 1
        /// The owner discarded the folder, or newer runs of its schedule replaced it.
        case discarded = 2
    }

    /// The state and size of one attempt's kept folder.
    package struct Entry: Hashable, Sendable {
        /// The fencing token of the attempt that left the folder.
        package let token: FencingToken
        /// Whether the kept folder is still on its node.
        package let state: State
        /// The size of the new and changed files, excluding sparse holes.
        package let sizeBytes: UInt64
        /// The number of new and changed files and links; 0 if the attempt changed nothing.
        package let entryCount: UInt64

        /// Makes the entry that records a kept folder's state and size.
        package init(_ folder: KeptFolder, _ state: State) {
            (token, self.state) = (folder.id.token, state)
            (sizeBytes, entryCount) = (folder.sizeBytes, folder.entryCount)
        }
    }

    /// The most folders per task: one for each attempt that its record keeps.
    package static let countMax = TaskRecord.attemptsMax

    /// One entry per kept folder, newest first.
    package private(set) var entries: [Entry] = []

    init(_ entries: [Entry] = []) { self.entries = entries }

    /// The kept folder of the attempt with this token, if any.
    package subscript(token: FencingToken) -> Entry? { entries.first { $0.token == token } }

    /// Whether this attempt's kept folder was pushed out of the list by `countMax` newer ones.
    package func hasOutlived(_ token: FencingToken) -> Bool {
        entries.count { $0.token > token } >= Self.countMax
    }

    @discardableResult
    mutating func join(_ other: KeptFolders) -> Bool {
        var joined: [Entry] = []
        for entry in (entries + other.entries).sorted(by: { $1.precedes($0) })
        where entry.token != joined.last?.token && joined.count < Self.countMax {
            joined.append(entry)
        }
        defer { entries = joined }
        return joined != entries
    }
}

extension KeptFolders: WireCodable {
    /// Writes the kept folders' entries, without their count.
    package func encode(into writer: inout ByteWriter) { writer.raw(entries.flatMap(\.bytes)) }

    /// Reads the entries of at most `countMax` kept folders.
    package init(from reader: inout ByteReader) throws(CodecError) {
        while reader.remaining > 0 {
            guard entries.count < Self.countMax else { throw .outOfBounds }
            let entry = try Entry(ordered: &reader)
            guard entries.last.map({ entry.token < $0.token }) ?? true else { throw .notCanonical }
            entries.append(entry)
        }
    }
}

extension KeptFolders.Entry {
    fileprivate var bytes: [UInt8] {
        var writer = ByteWriter()
        writer.raw(token.orderedBytes)
        writer.byte(state.rawValue)
        writer.fixed64(sizeBytes)
        writer.fixed64(entryCount)
        return writer.bytes
    }

    fileprivate func precedes(_ other: Self) -> Bool {
        bytes.lexicographicallyPrecedes(other.bytes)
    }

    fileprivate init(ordered reader: inout ByteReader) throws(CodecError) {
        token = try FencingToken(ordered: &reader)
        guard let state = KeptFolders.State(rawValue: try reader.byte()) else { throw .malformed }
        self.state = state
        sizeBytes = try reader.fixed64()
        entryCount = try reader.fixed64()
    }
}

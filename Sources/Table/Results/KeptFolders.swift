package import Model

/// The folders of a task's attempts that nodes keep outside the blob store; grow-only.
///
/// Earlier releases merge this unknown field by keeping the larger encoding. Sorting entries by
/// their bytes ensures that a merge never yields a smaller one.
package struct KeptFolders: Hashable, Sendable {
    /// Whether a folder is still there, or why not.
    package enum State: UInt8, Sendable {
        case kept = 0
        /// The node removed the folder to free disk space.
        case removed = 1
        /// The owner discarded the folder, or newer runs of its schedule replaced it.
        case discarded = 2
    }

    /// The folder of one attempt.
    package struct Entry: Hashable, Sendable {
        /// The attempt.
        package let token: FencingToken
        /// Whether the folder is still there.
        package let state: State
        /// The size of the new and changed files, excluding sparse holes.
        package let sizeBytes: UInt64
        /// The number of new and changed files and links; 0 if the attempt changed nothing.
        package let entryCount: UInt64

        /// Describes a folder.
        package init(_ folder: KeptFolder, _ state: State) {
            (token, self.state) = (folder.id.token, state)
            (sizeBytes, entryCount) = (folder.sizeBytes, folder.entryCount)
        }
    }

    /// The most folders per task: one for each attempt that its record keeps.
    package static let countMax = TaskRecord.attemptsMax

    /// The folders' entries, newest first.
    package private(set) var entries: [Entry] = []

    init(_ entries: [Entry] = []) { self.entries = entries }

    /// The folder of an attempt.
    package subscript(token: FencingToken) -> Entry? { entries.first { $0.token == token } }

    /// Whether `countMax` newer folders have displaced this attempt's folder.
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
    /// Writes the entries without their count.
    package func encode(into writer: inout ByteWriter) { writer.raw(entries.flatMap(\.bytes)) }

    /// Reads at most `countMax` entries.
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

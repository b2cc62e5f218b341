import Messaging
package import Model

/// The image that a name maps to; a name's newest entry wins.
package struct ImageEntry: Hashable, Sendable {
    /// The image; `nil` once the name was removed.
    package var digest: ImageDigest?
    /// The total size of the image's blobs, in bytes; for display.
    package var sizeBytes: UInt64
    /// The entry's timestamp: the larger of the wall-clock time in milliseconds and the previous
    /// entry's timestamp plus 1.
    package var stamp: UInt64
    /// The node that made the change.
    package var node: NodeID
    /// The submitter who made the change; `nil` if that was not recorded.
    package var owner: String?
    /// The architecture for which the image is built.
    package var architecture = Architecture.amd64

    /// The highest valid timestamp of a catalog entry, so that increments cannot overflow.
    static let stampMax: UInt64 = 1 << 56

    /// Whether this entry is newer than `other`: compares timestamps, and breaks ties by the
    /// remaining fields to give a total order.
    func isNewer(than other: ImageEntry) -> Bool {
        if stamp != other.stamp { return stamp > other.stamp }
        if node != other.node { return node > other.node }
        if digest != other.digest {
            guard let digest else { return false }
            return other.digest.map { digest > $0 } ?? true
        }
        if sizeBytes != other.sizeBytes { return sizeBytes > other.sizeBytes }
        if architecture != other.architecture {
            return architecture.rawValue > other.architecture.rawValue
        }
        // An entry may come without its owner, so prefer the copy that has an owner.
        guard let owner else { return false }
        return other.owner.map { owner > $0 } ?? true
    }
}

/// The image names, replicated on every node as a grow-only map of last-writer-wins registers.
///
/// A removed name keeps its entry, so that a delayed update cannot restore it.
package struct ImageCatalog: RegisterMap, Hashable, Sendable {
    /// An image name and its entry.
    package struct Row: Hashable, Sendable {
        /// The name, as it was spelled.
        package var name: ImageName
        /// The image that the name maps to.
        package var entry: ImageEntry
    }

    private var entries: [ImageName: ImageEntry] = [:]
    /// The XOR of all rows' hashes, for comparing catalogs.
    private(set) var fingerprint: UInt64 = 0

    /// The maximum number of image names, including removed ones.
    static let namesMax = 16_384

    init() {}

    /// Whether the catalog has reached `namesMax`.
    var isFull: Bool { entries.count >= ImageCatalog.namesMax }

    /// The number of image names, including removed ones.
    var count: Int { entries.count }

    /// How many names a submitter owns, removed ones included.
    func count(ownedBy owner: String) -> Int { entries.values.count { $0.owner == owner } }

    /// A name's entry; `nil` if it was never set.
    subscript(name: ImageName) -> ImageEntry? { entries[name] }

    /// The row of the image that a name refers to; `nil` if there is none.
    ///
    /// The exact spelling is tried first, since earlier versions treated `x` and
    /// `docker.io/library/x` as different names. `NAME@DIGEST` also matches the image with that
    /// digest, whatever it is called.
    package func resolve(_ name: ImageName) -> Row? {
        if let entry = entries[name], entry.digest != nil { return Row(name: name, entry: entry) }
        let others = liveSpellings(of: name).compactMap { spelling in
            entries[spelling].map { Row(name: spelling, entry: $0) }
        }
        if let newest = others.max(by: { $1.entry.isNewer(than: $0.entry) }) { return newest }
        guard let digest = name.digest else { return nil }
        return entries.filter { $0.value.digest == digest }.min { $0.key < $1.key }
            .map { Row(name: $0.key, entry: $0.value) }
    }

    /// The architecture of an image that had this name; `nil` if it has no name any more.
    package func architecture(of digest: ImageDigest, named name: ImageName) -> Architecture? {
        if let entry = resolve(name)?.entry, entry.digest == digest { return entry.architecture }
        return entries.filter { $0.value.digest == digest }.min { $0.key < $1.key }?.value
            .architecture
    }

    /// The equivalent spellings of an image name that currently map to an image.
    func liveSpellings(of name: ImageName) -> [ImageName] {
        name.spellings.filter { entries[$0]?.digest != nil }
    }

    /// The rows to list: no removed names, and only the shortest of a name's equivalent spellings.
    package var listed: [Row] {
        rows.filter { row in
            row.entry.digest != nil
                && row.name.spellings.first { entries[$0]?.digest == row.entry.digest } == row.name
        }
    }

    /// All rows, sorted by image name, including removed names.
    var rows: [Row] {
        entries.map { Row(name: $0.key, entry: $0.value) }.sorted { $0.name < $1.name }
    }

    /// The digests of the images that have a name, sorted.
    var images: [ImageDigest] { Set(entries.values.compactMap(\.digest)).sorted() }

    /// The nodes on which the image was given a name, sorted.
    package func origins(of digest: ImageDigest) -> [NodeID] {
        Set(entries.values.filter { $0.digest == digest }.map(\.node)).sorted()
    }

    /// Merges a row from another catalog, and returns whether that changed anything.
    ///
    /// A new name is ignored if the catalog is full.
    mutating func join(_ row: Row) -> Bool {
        if let known = entries[row.name] {
            guard row.entry.isNewer(than: known) else { return false }
            toggleHash(of: Row(name: row.name, entry: known))
        } else if isFull {
            return false
        }
        entries[row.name] = row.entry
        toggleHash(of: row)
        return true
    }

    static func key(of row: Row) -> ImageName { row.name }

    func writes(of name: ImageName) -> [DurableWrite] {
        entries[name].map { Row(name: name, entry: $0).writes } ?? []
    }

    private mutating func toggleHash(of row: Row) {
        fingerprint ^= RegisterGossip.hash(row.encoded + (row.entry.owner ?? "").utf8)
    }
}

/// The encoding without the owner; see `ImageMessage.ownedRows`.
///
/// The byte after the name is 0 without an image, and else 1 plus the architecture. So every release
/// can read a row for x86-64.
extension ImageCatalog.Row: WireCodable {
    package func encode(into writer: inout ByteWriter) {
        name.encode(into: &writer)
        writer.byte(entry.digest == nil ? 0 : 1 + entry.architecture.rawValue)
        entry.digest?.encode(into: &writer)
        writer.varint(entry.sizeBytes)
        writer.varint(entry.stamp)
        entry.node.encode(into: &writer)
    }

    /// Decodes a row, checking each field's bounds.
    package init(from reader: inout ByteReader) throws(CodecError) {
        name = try ImageName(from: &reader)
        let mark = try reader.byte()
        guard let architecture = Architecture(rawValue: max(mark, 1) - 1) else { throw .malformed }
        let digest = mark > 0 ? try ImageDigest(from: &reader) : nil
        let sizeBytes = try reader.varint()
        let stamp = try reader.varint(max: ImageEntry.stampMax)
        entry = ImageEntry(
            digest: digest, sizeBytes: sizeBytes, stamp: stamp, node: try NodeID(from: &reader))
        entry.architecture = architecture
    }
}

package import Model

/// The status of a result; if it has several marks, the highest case wins.
package enum ResultFate: UInt8, Comparable, CaseIterable, Sendable {
    /// Nobody has fetched the result.
    case unfetched
    /// The result's last known copy was removed before anyone fetched it.
    case removed
    /// Newer runs of the schedule have replaced the result.
    case outdated
    /// The owner has discarded the result.
    case discarded
    /// The owner has downloaded the whole result.
    case fetched

    /// Whether the owner may still want to fetch the result.
    package var isAwaited: Bool { self <= .removed }

    /// Orders by precedence.
    package static func < (left: ResultFate, right: ResultFate) -> Bool {
        left.rawValue < right.rawValue
    }
}

/// When, where and why an unfetched result was removed.
package struct ResultRemoval: Hashable, Sendable {
    /// The storage limit that forced the removal.
    package enum Cause: UInt8, Sendable {
        case fullDisk = 1
        case filesMax = 2
    }

    /// When the result was removed, by the removing node's clock.
    package let time: WallTime
    /// The node that held the removed result's last copy.
    package let node: NodeID
    /// Why the node could not keep the result.
    package let cause: Cause

    fileprivate var bytes: [UInt8] {
        var writer = ByteWriter()
        writer.fixed64(UInt64(clamping: time.milliseconds))
        writer.raw(node.value.bytes)
        writer.byte(cause.rawValue)
        return writer.bytes
    }
}

/// The `ResultFate` of each of a record's results; grow-only.
///
/// Earlier releases do not know this record field, and merge it by keeping the larger encoding. So
/// this type's merge must never yield a smaller encoding, and compares each component by its bytes.
struct ResultMarks: Hashable, Sendable {
    /// Identifies a result: a task's by its digest, a chunk's by its position on its result page.
    struct Place: Hashable, Sendable {
        fileprivate let word: UInt64
        fileprivate let bit: UInt64

        /// All results of the record, including future ones.
        static let all = Place(word: .max, bit: 2)
    }

    private struct Entry: Hashable, Sendable {
        let fate: ResultFate
        let word: UInt64
        var bits: UInt64

        var key: (ResultFate, UInt64) { (fate, word) }
    }

    /// The most entries kept; a result page needs 18 at most, and a task far fewer.
    private static let entriesMax = 32

    /// When the owner last fetched or discarded a result, in milliseconds; 0 for never.
    private var releasedMilliseconds: UInt64 = 0
    /// The latest removal of an unfetched result.
    private(set) var removal: ResultRemoval?
    /// The recorded statuses of results, in descending order of their keys.
    private var entries: [Entry] = []

    init() {}

    /// Marks the results at `places` with `fate`.
    init(_ fate: ResultFate, of places: [Place], at time: WallTime, removal: ResultRemoval? = nil) {
        if !fate.isAwaited { releasedMilliseconds = UInt64(clamping: time.milliseconds) }
        self.removal = removal
        add(places.map { Entry(fate: fate, word: $0.word, bits: $0.bit) })
    }

    /// When a result was last fetched, discarded or outdated.
    var released: WallTime? {
        releasedMilliseconds == 0 ? nil : WallTime(milliseconds: Int64(releasedMilliseconds))
    }

    func fate(of place: Place) -> ResultFate {
        entries.first {
            $0.word == place.word && $0.bits & place.bit != 0
                || $0.word == Place.all.word && $0.bits & Place.all.bit != 0
        }?.fate ?? .unfetched
    }

    @discardableResult
    mutating func join(_ other: ResultMarks) -> Bool {
        let before = self
        releasedMilliseconds = max(releasedMilliseconds, other.releasedMilliseconds)
        if (removal?.bytes ?? []).lexicographicallyPrecedes(other.removal?.bytes ?? []) {
            removal = other.removal
        }
        add(other.entries)
        return self != before
    }

    private mutating func add(_ more: [Entry]) {
        for entry in more {
            let index = entries.firstIndex { $0.key <= entry.key } ?? entries.count
            if index < entries.count, entries[index].key == entry.key {
                entries[index].bits |= entry.bits
            } else {
                entries.insert(entry, at: index)
            }
        }
        entries.removeLast(max(entries.count - ResultMarks.entriesMax, 0))
    }
}

extension ResultMarks.Place {
    init(_ tree: BlobDigest) {
        self.init(word: tree.bytes.prefix(8).reduce(0) { $0 << 8 | UInt64($1) }, bit: 1)
    }

    init(position: Int, isCheckpoint: Bool) {
        let index = position + (isCheckpoint ? ResultPage.chunkCount : 0)
        self.init(word: UInt64(index / 64), bit: 1 << UInt64(index % 64))
    }
}

extension ResultMarks: WireCodable {
    /// Encodes three things in order: the time of the last fetch or discard, the latest removal,
    /// and the marks, with no count before them.
    func encode(into writer: inout ByteWriter) {
        writer.fixed64(releasedMilliseconds)
        writer.bool(removal != nil)
        writer.raw(removal?.bytes ?? [])
        for entry in entries {
            writer.byte(entry.fate.rawValue)
            writer.fixed64(entry.word)
            writer.fixed64(entry.bits)
        }
    }

    init(from reader: inout ByteReader) throws(CodecError) {
        // Bound the time, so that sums of times can't overflow.
        func milliseconds() throws(CodecError) -> UInt64 {
            let value = try reader.fixed64()
            guard value < 1 << 62 else { throw .outOfBounds }
            return value
        }
        releasedMilliseconds = try milliseconds()
        if try reader.bool() {
            let time = WallTime(milliseconds: Int64(try milliseconds()))
            let node = try NodeID(from: &reader)
            guard let cause = ResultRemoval.Cause(rawValue: try reader.byte()) else {
                throw .malformed
            }
            removal = ResultRemoval(time: time, node: node, cause: cause)
        }
        while reader.remaining > 0 {
            guard entries.count < ResultMarks.entriesMax else { throw .outOfBounds }
            guard let fate = ResultFate(rawValue: try reader.byte()) else { throw .malformed }
            let entry = Entry(fate: fate, word: try reader.fixed64(), bits: try reader.fixed64())
            guard entries.last.map({ entry.key < $0.key }) ?? true else { throw .notCanonical }
            entries.append(entry)
        }
    }
}

package import CRDT
package import Model

/// A message between two replicas of the task table.
enum TableMessage: Sendable {
    /// New changes. If `ack` is nonzero, the receiver replies `stored` once they are on disk.
    case push(ack: UInt64, reach: PushReach, TableDeltas)
    /// Acknowledges that the push with this number is on disk.
    case stored(ack: UInt64)
    /// Asks the receiver to compare the sender's fingerprints with its own.
    case digest(TableDigest)
    /// Replies to `digest` that the causal contexts are equal.
    case same(context: UInt64)
    /// Summarizes a dot set that is too large for one `DotPage`, with one fingerprint per bucket
    /// (range of dots).
    case buckets(TableSet, [UInt64])
    /// Requests the records that the sender lacks, by listing part of its causal context.
    ///
    /// If `wantsReply`, the receiver also replies with its own context.
    case context(DotPage, wantsReply: Bool)
    /// The records that the receiver lacks; `voids` lists dots that no longer occur in any record.
    ///
    /// If `isMore`, the receiver requests the rest once these records are on its disk.
    case records(TableDeltas, voids: [VoidDots], isMore: Bool)
    /// The submission dots of collected tasks; `wantsReply` requests the receiver's.
    case collected(DotPage, wantsReply: Bool)
    /// Fingerprints of ID ranges, to find records that differ.
    case ranges([TableRange])

    /// Requests these tasks' whole records, because pushed deltas could not be applied.
    case lacking([TaskID])

    /// The most tasks in one `lacking` message.
    static let lackingMax = 4_096
    /// A range of dots from one boot ID that no longer occur in any record.
    typealias VoidDots = (origin: UInt64, interval: ClosedRange<UInt64>)

    /// The first byte of an encoded push.
    static let pushTag: UInt8 = 1
    /// The most deltas in one message.
    static let deltasMax = 16_384
    /// The most `VoidDots` intervals in one message.
    static let voidsMax = 16_384
}

/// Fingerprints of a table's persisted context, its collected dots and its records.
package struct TableDigest: Hashable, Sendable {
    var context: UInt64
    var collected: UInt64
    var records: UInt64
}

/// The two sets of dots that replicas compare.
enum TableSet: UInt8, Sendable {
    case context = 1
    case collected = 2
}

/// The part of a dot set between two inclusive bounds.
struct DotPage: Hashable, Sendable {
    var lower = Dot.first
    var upper = Dot.last
    var set: DotSet

    /// The most intervals of dots in one `DotPage`.
    static let intervalsMax = 4_096

    /// Whether the page covers the whole range of dots.
    var isWhole: Bool { lower == .first && upper == .last }
}

/// A message's decoded deltas, and the number that could not be decoded.
///
/// An unreadable delta does not invalidate the message. Its dots are not recorded, so peers keep
/// resending it until this node is upgraded and can read it.
struct TableDeltas: Sendable {
    var readable: [TaskDelta]
    var unreadableCount = 0

    init(_ deltas: [TaskDelta]) {
        readable = deltas
    }
}

extension TableMessage: WireCodable {
    func encode(into writer: inout ByteWriter) {
        switch self {
        case .push(let ack, let reach, let deltas):
            writer.raw(TableMessage.pushHead(ack, reach))
            deltas.encode(into: &writer)
        case .stored(let ack):
            writer.byte(2)
            writer.varint(ack)
        case .digest(let digest):
            writer.byte(3)
            writer.fixed64(digest.context)
            writer.fixed64(digest.collected)
            writer.fixed64(digest.records)
        case .same(let context):
            writer.byte(4)
            writer.fixed64(context)
        case .context(let page, let wantsReply):
            writer.byte(5)
            writer.bool(wantsReply)
            page.encode(into: &writer)
        case .records(let deltas, let voids, let isMore):
            writer.raw(TableMessage.recordsHead(voids: voids, isMore: isMore))
            deltas.encode(into: &writer)
        case .collected(let page, let wantsReply):
            writer.byte(7)
            writer.bool(wantsReply)
            page.encode(into: &writer)
        case .buckets(let set, let sums):
            writer.byte(8)
            writer.byte(set.rawValue)
            for sum in sums { writer.fixed64(sum) }
        case .ranges(let ranges):
            writer.byte(9)
            TableRange.encode(ranges, into: &writer)
        case .lacking(let ids):
            writer.byte(10)
            writer.list(ids) { $1.encode(into: &$0) }
        }
    }

    /// The header of a push; its deltas follow.
    static func pushHead(_ ack: UInt64, _ reach: PushReach) -> [UInt8] {
        var writer = ByteWriter()
        writer.byte(pushTag)
        writer.varint(ack)
        reach.encode(into: &writer)
        return writer.bytes
    }

    /// The header of a `records` message; its deltas follow.
    static func recordsHead(voids: [VoidDots], isMore: Bool) -> [UInt8] {
        var writer = ByteWriter()
        writer.byte(6)
        writer.bool(isMore)
        writer.list(voids) { writer, void in
            writer.fixed64(void.origin)
            writer.varint(void.interval.lowerBound)
            writer.varint(void.interval.upperBound)
        }
        return writer.bytes
    }

    init(from reader: inout ByteReader) throws(CodecError) {
        switch try reader.byte() {
        case 1:
            let ack = try reader.varint()
            let reach = try PushReach(from: &reader)
            self = .push(ack: ack, reach: reach, try TableDeltas(from: &reader))
        case 2: self = .stored(ack: try reader.varint())
        case 3:
            let context = try reader.fixed64()
            let collected = try reader.fixed64()
            self = .digest(
                TableDigest(
                    context: context, collected: collected, records: try reader.fixed64()))
        case 4: self = .same(context: try reader.fixed64())
        case 5:
            let wantsReply = try reader.bool()
            self = .context(try DotPage(from: &reader), wantsReply: wantsReply)
        case 6:
            let isMore = try reader.bool()
            let voids = try reader.list(max: TableMessage.voidsMax) {
                (reader) throws(CodecError) -> VoidDots in
                let origin = try reader.fixed64()
                return (origin, try reader.interval())
            }
            self = .records(try TableDeltas(from: &reader), voids: voids, isMore: isMore)
        case 7:
            let wantsReply = try reader.bool()
            self = .collected(try DotPage(from: &reader), wantsReply: wantsReply)
        case 8:
            guard let set = TableSet(rawValue: try reader.byte()) else { throw .malformed }
            var sums: [UInt64] = []
            for _ in 0..<DotSet.bucketCount { sums.append(try reader.fixed64()) }
            self = .buckets(set, sums)
        case 9: self = .ranges(try TableRange.list(from: &reader))
        case 10:
            self = .lacking(
                try reader.list(max: TableMessage.lackingMax) { (reader) throws(CodecError) in
                    try TaskID(from: &reader)
                })
        default: throw .malformed
        }
    }
}

extension TableDeltas: WireCodable {
    func encode(into writer: inout ByteWriter) {
        writer.list(readable) { $1.encode(into: &$0) }
    }

    init(from reader: inout ByteReader) throws(CodecError) {
        let all = try reader.list(max: TableMessage.deltasMax) {
            (reader) throws(CodecError) -> TaskDelta? in
            let id = try TaskID(from: &reader)
            let fields = try reader.blob(max: TaskDelta.sizeBytesMax)
            return try? TaskDelta(id: id, fields: fields)
        }
        self.init(all.compactMap { $0 })
        unreadableCount = all.count - readable.count
    }
}

extension DotPage: WireCodable {
    func encode(into writer: inout ByteWriter) {
        writer.bool(isWhole)
        if !isWhole {
            for dot in [lower, upper] {
                writer.fixed64(dot.origin)
                writer.varint(dot.sequence)
            }
        }
        writer.dots(set)
    }

    init(from reader: inout ByteReader) throws(CodecError) {
        var bounds = [Dot.first, Dot.last]
        if try !reader.bool() {
            for index in bounds.indices {
                let origin = try reader.fixed64()
                bounds[index] = Dot(origin: origin, sequence: try reader.varint())
            }
        }
        guard bounds[0] <= bounds[1] else { throw .malformed }
        self.init(
            lower: bounds[0], upper: bounds[1],
            set: try reader.dots(intervalsMax: DotPage.intervalsMax))
    }
}

extension ByteWriter {
    /// Encodes a set of dots as intervals, grouped by boot ID in ascending order.
    ///
    /// Each interval bound is written as an offset from the previous bound.
    package mutating func dots(_ set: DotSet) {
        list(set.origins) { writer, origin in
            writer.fixed64(origin)
            var before: UInt64 = 0
            writer.list(set.intervals(of: origin)) { writer, interval in
                writer.varint(interval.lowerBound - before)
                writer.varint(interval.upperBound - interval.lowerBound)
                before = interval.upperBound
            }
        }
    }
}

extension ByteReader {
    mutating func interval() throws(CodecError) -> ClosedRange<UInt64> {
        let lower = try varint()
        let upper = try varint()
        guard lower <= upper else { throw .malformed }
        return lower...upper
    }

    /// Reads a set of dots of at most `intervalsMax` intervals, in canonical form only.
    mutating func dots(intervalsMax: Int) throws(CodecError) -> DotSet {
        var set = DotSet()
        var left = intervalsMax
        var last: UInt64?
        let originCount = Int(try varint(max: UInt64(intervalsMax)))
        for _ in 0..<originCount {
            let origin = try fixed64()
            if let last, origin <= last { throw .notCanonical }
            last = origin
            let count = Int(try varint(max: UInt64(left)))
            guard count > 0 else { throw .notCanonical }
            left -= count
            var before: UInt64 = 0
            for number in 0..<count {
                let (lower, overflow) = before.addingReportingOverflow(try varint())
                let (upper, carried) = lower.addingReportingOverflow(try varint())
                guard !overflow, !carried else { throw .outOfBounds }
                // Adjacent intervals must be merged, so there is always a gap.
                guard number == 0 || lower - before > 1 else { throw .notCanonical }
                set.insert(lower...upper, of: origin)
                before = upper
            }
        }
        return set
    }
}

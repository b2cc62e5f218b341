package import Model
import Table

/// One submitter's ended attempts on one node, on one day or on several.
struct DayUsage: Hashable, Sendable {
    var totals = UsageTotals()
    /// When the first attempt began, and the last one ended, within those days.
    var first, last: WallTime
    /// How many attempts ended.
    var attemptCount: UInt64 = 0

    /// The part of an attempt that lies on a day.
    init(_ run: EndedRun, on day: UsagePeriod) {
        (first, last) = (max(run.start, day.since ?? run.start), min(run.end, day.until ?? run.end))
        attemptCount = day.overlaps(from: run.end, to: run.end) ? 1 : 0
        totals.add(run, in: day)
    }

    func joined(with other: DayUsage) -> DayUsage {
        var sum = self
        (sum.first, sum.last) = (min(first, other.first), max(last, other.last))
        sum.attemptCount &+= other.attemptCount
        sum.totals.add(other.totals)
        return sum
    }

    /// The share of the usage that falls into a period, if it was spread evenly.
    func share(in period: UsagePeriod) -> Double {
        let whole = UsagePeriod().seconds(from: first, to: last)
        guard whole > 0 else { return period.overlaps(from: first, to: last) ? 1 : 0 }
        return period.seconds(from: first, to: last) / whole
    }
}

/// An attempt of this node that is not yet in the daily totals.
struct OpenRun: Hashable, Sendable {
    let submitter: String
    let reservation: Reservation
    var start: WallTime?
    /// The latest time at which the program is known to have run.
    private var seen: WallTime?
    /// What the container of an earlier daemon has used; it is not stored.
    private var usage: ResourceUsage?

    init(submitter: String, reservation: Reservation) {
        (self.submitter, self.reservation) = (submitter, reservation)
    }

    /// The run as far as it is known; `nil` if the program may not have started.
    var ended: EndedRun? {
        start.map {
            EndedRun(reservation: reservation, start: $0, end: max(seen ?? $0, $0), usage: usage)
        }
    }

    mutating func learn(end: WallTime?, usage: ResourceUsage?) {
        (seen, self.usage) = (end ?? seen, usage ?? self.usage)
    }
}

/// A row of `DurableSpace.usage`.
enum UsageRow: Hashable, Sendable {
    case start(WallTime)
    case day(Int64, submitter: String, DayUsage)
    case open(ContainerID, OpenRun)
}

/// One node's daily totals for a period.
package struct NodeUsage: Hashable, Sendable {
    /// One submitter's totals in one of the period's `dayRuns`.
    struct Part: Hashable, Sendable {
        let run: Int
        let submitter: String
        let usage: DayUsage
    }

    /// The most parts of one node; enough for a thousand submitters.
    static let partsMax = 3_072

    /// When the node began to keep totals.
    package let start: WallTime
    var parts: [Part] = []
}

extension DayUsage: WireCodable {
    /// The largest count, so that sums cannot overflow.
    private static let countMax: UInt64 = 1 << 40
    private static let states: [TaskState] = [.complete, .failed, .canceled, .lost]
    private static let namesMax = 256

    func encode(into writer: inout ByteWriter) {
        for time in [first, last] { time.encode(into: &writer) }
        writer.varint(attemptCount)
        for state in Self.states { writer.varint(UInt64(clamping: totals.counts[state] ?? 0)) }
        for figure in UsageTotals.figures { writer.fixed64(totals[keyPath: figure].bitPattern) }
        writer.list(Array(totals.resourceSeconds.sorted { $0.key < $1.key }.prefix(Self.namesMax)))
        {
            $0.string($1.key)
            $0.fixed64($1.value.bitPattern)
        }
    }

    init(from reader: inout ByteReader) throws(CodecError) {
        (first, last) = (try WallTime(from: &reader), try WallTime(from: &reader))
        attemptCount = try reader.varint(max: Self.countMax)
        for state in Self.states {
            let count = Int(try reader.varint(max: Self.countMax))
            if count > 0 { totals.counts[state] = count }
        }
        for figure in UsageTotals.figures { totals[keyPath: figure] = try Self.figure(&reader) }
        let named = try reader.list(max: Self.namesMax) { (reader) throws(CodecError) in
            (try reader.string(max: TaskSpec.submitterSizeBytesMax), try Self.figure(&reader))
        }
        guard zip(named, named.dropFirst()).allSatisfy({ $0.0 < $1.0 }) else { throw .notCanonical }
        totals.resourceSeconds = Dictionary(uniqueKeysWithValues: named)
    }

    private static func figure(_ reader: inout ByteReader) throws(CodecError) -> Double {
        let figure = Double(bitPattern: try reader.fixed64())
        guard (0...1e100).contains(figure) else { throw .outOfBounds }
        return figure
    }
}

extension OpenRun: WireCodable {
    func encode(into writer: inout ByteWriter) {
        writer.string(submitter)
        writer.varint(UInt64(reservation.resources.cpuMillis))
        writer.varint(reservation.resources.memoryBytes)
        writer.byte(reservation.unnamedLimits.rawValue)
        let (counts, share) = (reservation.resources.counts, reservation.resources.gpuShare)
        writer.byte((counts.isEmpty ? 0 : 1) | (share == 0 ? 0 : 2))
        if !counts.isEmpty { counts.encode(into: &writer) }
        if share > 0 { writer.varint(UInt64(share)) }
        for time in [start, seen] { writer.optional(time) }
    }

    init(from reader: inout ByteReader) throws(CodecError) {
        let submitter = try reader.string(max: TaskSpec.submitterSizeBytesMax)
        var resources = Resources(
            cpuMillis: try reader.varint32(), memoryBytes: try reader.varint())
        let unnamed = UnnamedLimits(rawValue: try reader.byte())
        let present = try reader.byte()
        if present & 1 != 0 { resources.counts = try ResourceCounts(from: &reader) }
        if present & 2 != 0 { resources.gpuShare = try reader.varint32() }
        guard present == (resources.counts.isEmpty ? 0 : 1) | (resources.gpuShare == 0 ? 0 : 2)
        else { throw .notCanonical }
        self.init(
            submitter: submitter,
            reservation: Reservation(resources: resources, unnamedLimits: unnamed))
        (start, seen) = (try reader.optional(), try reader.optional())
    }
}

extension UsageRow: WireCodable {
    func encode(into writer: inout ByteWriter) {
        switch self {
        case .start(let time):
            writer.byte(0)
            time.encode(into: &writer)
        case .day(let day, let submitter, let usage):
            writer.byte(1)
            writer.varint(UInt64(day))
            writer.string(submitter)
            usage.encode(into: &writer)
        case .open(let id, let run):
            writer.byte(2)
            id.encode(into: &writer)
            run.encode(into: &writer)
        }
    }

    init(from reader: inout ByteReader) throws(CodecError) {
        switch try reader.byte() {
        case 0: self = .start(try WallTime(from: &reader))
        case 1:
            self = .day(
                Int64(try reader.varint32()),
                submitter: try reader.string(max: TaskSpec.submitterSizeBytesMax),
                try DayUsage(from: &reader))
        case 2: self = .open(try ContainerID(from: &reader), try OpenRun(from: &reader))
        default: throw .malformed
        }
    }
}

extension NodeUsage: WireCodable {
    /// Writes the start and the parts.
    package func encode(into writer: inout ByteWriter) {
        start.encode(into: &writer)
        writer.list(parts) {
            $0.varint(UInt64($1.run))
            $0.string($1.submitter)
            $1.usage.encode(into: &$0)
        }
    }

    package init(from reader: inout ByteReader) throws(CodecError) {
        start = try WallTime(from: &reader)
        parts = try reader.list(max: Self.partsMax) { (reader) throws(CodecError) in
            Part(
                run: Int(try reader.varint(max: 2)),
                submitter: try reader.string(max: TaskSpec.submitterSizeBytesMax),
                usage: try DayUsage(from: &reader))
        }
    }
}

extension ByteWriter {
    /// Writes whether there is a value, and then the value.
    mutating func optional(_ value: (some WireCodable)?) {
        bool(value != nil)
        value?.encode(into: &self)
    }
}

extension ByteReader {
    /// Reads what `ByteWriter.optional` has written.
    mutating func optional<Value: WireCodable>() throws(CodecError) -> Value? {
        try bool() ? try Value(from: &self) : nil
    }
}

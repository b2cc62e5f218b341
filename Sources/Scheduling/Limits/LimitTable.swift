import Messaging
import Model

/// The limits of all submitters, and the default; one register for each submitter and kind.
///
/// An unset limit keeps its register, so that a delayed update cannot restore the limit.
package struct LimitTable: RegisterMap {
    /// Names one limit; the submitter is empty for the default.
    struct Key: Hashable, Comparable, Sendable {
        var submitter: String
        var kind: LimitKind

        static func < (left: Key, right: Key) -> Bool {
            (left.submitter, left.kind.rawValue) < (right.submitter, right.kind.rawValue)
        }
    }

    /// One limit, and when it was set.
    struct Row: Hashable, Sendable {
        var key: Key
        var setting: LimitSetting
        /// The version: wall-clock milliseconds, or the previous stamp plus 1 if that is more.
        var stamp: UInt64
    }

    /// The most limit registers in the table, including those of limits that were unset.
    static let countMax = 16_384
    /// The highest version number (`stamp`) that a limit's row may have.
    static let stampMax: UInt64 = 1 << 56

    private var registers: [Key: Row] = [:]
    /// A hash of all rows, for comparing replicas.
    private(set) var fingerprint: UInt64 = 0
    /// How many registers hold an actual limit (`atMost`).
    private var amountCount = 0

    // MARK: Changes

    /// Merges a row, and returns whether it was new; registers beyond `countMax` are dropped.
    mutating func join(_ row: Row) -> Bool {
        if let known = registers[row.key] {
            let isNewer =
                row.stamp == known.stamp
                ? known.encoded.lexicographicallyPrecedes(row.encoded) : row.stamp > known.stamp
            guard isNewer else { return false }
            account(for: known, by: -1)
        } else if count >= Self.countMax {
            return false
        }
        registers[row.key] = row
        account(for: row, by: 1)
        return true
    }

    /// The rows that apply a limit change, with versions that override the current rows.
    func rows(for change: LimitChange, at wall: WallTime) throws(Refusal) -> [Row] {
        let submitter = change.submitter ?? ""
        guard change.submitter != "", submitter.utf8.count <= TaskSpec.submitterSizeBytesMax else {
            throw Refusal(
                .invalid, "a submitter's name has 1 to \(TaskSpec.submitterSizeBytesMax) bytes")
        }
        guard !change.settings.isEmpty else {
            throw Refusal(
                .invalid, "no limit is named; give gpus, cpus, memory, tasks or a timeout")
        }
        let rows = change.settings.map { kind, setting in
            let key = Key(submitter: submitter, kind: kind)
            let stamp = max(UInt64(clamping: wall.milliseconds), (registers[key]?.stamp ?? 0) + 1)
            return Row(key: key, setting: setting, stamp: min(stamp, Self.stampMax))
        }
        guard rows.contains(where: { $0.setting != .unset || self[$0.key] != .unset }) else {
            let owner = change.submitter.map { "\($0) has no such limit of its own" }
            throw Refusal(
                .notFound, "\(owner ?? "there is no such default limit"); see 'client limits'")
        }
        guard count + rows.count(where: { registers[$0.key] == nil }) <= Self.countMax else {
            throw Refusal(
                .conflict,
                "the cluster has reached its bound of \(Self.countMax) limits, unset ones "
                    + "included; use the default limits for further submitters")
        }
        return rows.sorted { $0.key < $1.key }
    }

    private mutating func account(for row: Row, by change: Int) {
        fingerprint ^= RegisterGossip.hash(row.encoded)
        if case .atMost = row.setting { amountCount += change }
    }

    // MARK: Queries

    var count: Int { registers.count }
    var rows: [Row] { registers.values.sorted { $0.key < $1.key } }

    /// Whether anybody has a limit.
    package var isInForce: Bool { amountCount > 0 }

    subscript(key: Key) -> LimitSetting { registers[key]?.setting ?? .unset }

    /// A submitter's own limit, or else the default; `nil` when there is none.
    func limit(_ kind: LimitKind, of submitter: String) -> UInt64? {
        var setting = self[Key(submitter: submitter, kind: kind)]
        if setting == .unset { setting = self[Key(submitter: "", kind: kind)] }
        return if case .atMost(let amount) = setting { amount } else { nil }
    }

    static func key(of row: Row) -> Key { row.key }

    func writes(of key: Key) -> [DurableWrite] {
        let name = [key.kind.rawValue] + key.submitter.utf8
        return registers[key].map { [.put(.limits, key: name, value: $0.encoded)] } ?? []
    }
}

extension LimitTable.Row: WireCodable {
    func encode(into writer: inout ByteWriter) {
        writer.string(key.submitter)
        writer.byte(key.kind.rawValue)
        writer.varint(stamp)
        switch setting {
        case .unset: writer.byte(0)
        case .unlimited: writer.byte(1)
        case .atMost(let amount):
            writer.byte(2)
            writer.varint(amount)
        }
    }

    init(from reader: inout ByteReader) throws(CodecError) {
        let submitter = try reader.string(max: TaskSpec.submitterSizeBytesMax)
        guard let kind = LimitKind(rawValue: try reader.byte()) else { throw .malformed }
        key = LimitTable.Key(submitter: submitter, kind: kind)
        stamp = try reader.varint(max: LimitTable.stampMax)
        switch try reader.byte() {
        case 0: setting = .unset
        case 1: setting = .unlimited
        case 2: setting = .atMost(try reader.varint())
        default: throw .malformed
        }
    }
}

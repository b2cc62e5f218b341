import CRDT
import Model

/// A compact diff of an attempt's row against its previous version, or against no row.
///
/// A receiver that has the previous version rebuilds the exact row. Any other receiver can't apply
/// the patch, and requests the record.
struct RowPatch: Hashable, Sendable {
    /// What the patch is applied to.
    enum Base: Hashable, Sendable {
        /// The patch applies to the existing row with this short fingerprint (`HeldRow.mark`).
        case row(UInt32)
        /// The patch creates a new attempt's row; a `nil` node means the sender of the patch.
        case new(AttemptRow.Key, node: NodeID?, count: AttemptCount)
    }

    var base: Base
    var phase: AttemptRow.Phase
    /// Whether the patch creates a row.
    var isNew: Bool {
        if case .new = base { true } else { false }
    }
    /// The new exit status; `nil` means unchanged, as in the other optional fields.
    var exit: ExitStatus?
    var reason: OutcomeReason?
    /// The claim time in milliseconds; set only for a new attempt.
    var claimed: Int64?
    /// The start time, in milliseconds since the claim, or since the epoch without a claim time.
    var started: Int64?
    /// The end time, in milliseconds since the start, or else since the claim or the epoch.
    var ended: Int64?
    var usage: ResourceUsage?

    /// Makes the diff from `before`, if any, to `after`; `nil` if a patch can't express it.
    init?(from before: HeldRow?, to after: AttemptRow, sender: NodeID) {
        let known: AttemptRow
        if let before {
            base = .row(before.mark)
            known = before.row
        } else {
            base = .new(
                after.key, node: after.node == sender ? nil : after.node, count: after.count)
            known = AttemptRow(
                token: after.token, session: after.session, node: after.node, phase: after.phase)
            claimed = after.claimed?.milliseconds
        }
        phase = after.phase
        if after.exit != known.exit { exit = after.exit }
        if after.reason != known.reason { reason = after.reason }
        if after.started != known.started {
            started = after.started.map { $0.milliseconds &- RowPatch.startBase(of: after) }
        }
        if after.ended != known.ended {
            ended = after.ended.map { $0.milliseconds &- RowPatch.endBase(of: after) }
        }
        if after.usage != known.usage { usage = after.usage }
        let made = before.map { applied(to: $0.row) } ?? newRow(from: sender)
        guard made == after else { return nil }
    }

    /// Combines this patch and `later` into one patch; `nil` if that would not produce `row`.
    ///
    /// `middle` is the attempt's row between the two patches.
    func followed(by later: RowPatch, to row: AttemptRow, after middle: AttemptRow) -> RowPatch? {
        guard later.applied(to: middle) == row else { return nil }
        var both = self
        both.phase = later.phase
        both.exit = later.exit ?? exit
        both.reason = later.reason ?? reason
        both.started = later.started ?? started
        both.ended = later.ended ?? ended
        both.usage = later.usage ?? usage
        // `ended` is an offset from `started`, so a later change of `started` invalidates it.
        guard later.started == nil || later.ended != nil || ended == nil else { return nil }
        return both
    }

    /// The index in `rows` of the row that the patch applies to; `nil` if it is missing.
    func base(in rows: TaskRecord.Rows, isStrict: Bool) -> Int? {
        guard case .row(let mark) = base else { return nil }
        return rows.lastIndex { !isStrict || $0.mark == mark }
    }

    /// The patch for forwarding, with its original `sender` made explicit.
    func passedOn(from sender: NodeID) -> RowPatch {
        guard case .new(let key, nil, let count) = base else { return self }
        var patch = self
        patch.base = .new(key, node: sender, count: count)
        return patch
    }

    /// A patched copy of a row.
    func applied(to before: AttemptRow) -> AttemptRow {
        var row = before
        apply(to: &row)
        return row
    }

    /// Patches a row in place.
    func apply(to row: inout AttemptRow) {
        row.phase = phase
        if let exit { row.exit = exit }
        if let reason { row.reason = reason }
        if let started {
            row.started = WallTime(milliseconds: RowPatch.startBase(of: row) &+ started)
        }
        if let ended { row.ended = WallTime(milliseconds: RowPatch.endBase(of: row) &+ ended) }
        if let usage { row.usage = usage }
    }

    /// The row of a new attempt; `nil` if the patch changes an existing row.
    func newRow(from sender: NodeID) -> AttemptRow? {
        guard case .new(let key, let node, let count) = base else { return nil }
        var row = AttemptRow(
            token: key.token, session: key.session, node: node ?? sender, phase: phase)
        row.count = count
        row.claimed = claimed.map(WallTime.init(milliseconds:))
        return applied(to: row)
    }

    private static func startBase(of row: AttemptRow) -> Int64 { row.claimed?.milliseconds ?? 0 }

    private static func endBase(of row: AttemptRow) -> Int64 {
        row.started?.milliseconds ?? startBase(of: row)
    }
}

extension RowPatch: WireCodable {
    private typealias Part = AttemptRow.Part

    /// Flags a new attempt; reuses the bit of `Part.count`.
    private static let newBit: UInt8 = 64
    private static let nodeBit: UInt8 = 128
    /// Set in the phase byte if this is not the first attempt.
    private static let countBit: UInt8 = 8
    /// Set in the phase byte if the patch has resource usage.
    private static let usageBit: UInt8 = 16

    private var parts: UInt8 {
        var parts: UInt8 = 0
        if exit != nil { parts |= Part.exit }
        if exit?.wasOutOfMemory == true { parts |= Part.outOfMemory }
        if reason != nil { parts |= Part.reason }
        if claimed != nil { parts |= Part.claimed }
        if started != nil { parts |= Part.started }
        if ended != nil { parts |= Part.ended }
        if case .new(_, let node, _) = base {
            parts |= Self.newBit | (node == nil ? 0 : Self.nodeBit)
        }
        return parts
    }

    func encode(into writer: inout ByteWriter) {
        writer.byte(parts)
        let head = phase.rawValue | (usage == nil ? 0 : RowPatch.usageBit)
        switch base {
        case .row(let mark):
            writer.byte(head)
            for shift in [24, 16, 8, 0] as [UInt32] {
                writer.byte(UInt8(truncatingIfNeeded: mark >> shift))
            }
        case .new(let key, let node, let count):
            writer.byte(head | (count == .first ? 0 : RowPatch.countBit))
            key.token.encode(into: &writer)
            key.session.encode(into: &writer)
            node?.encode(into: &writer)
            if count != .first { count.encode(into: &writer) }
        }
        if let exit { writer.signed(Int64(exit.code)) }
        reason?.encode(into: &writer)
        for time in [claimed, started, ended] {
            if let time { writer.signed(time) }
        }
        usage?.encode(into: &writer)
    }

    init(from reader: inout ByteReader) throws(CodecError) {
        let parts = try reader.byte()
        let head = try reader.byte()
        guard
            let phase = AttemptRow.Phase(rawValue: head & ~(RowPatch.countBit | RowPatch.usageBit))
        else {
            throw .malformed
        }
        self.phase = phase
        let isFirst = head & RowPatch.countBit == 0
        if parts & Self.newBit != 0 {
            let token = try FencingToken(from: &reader)
            let key = AttemptRow.Key(token: token, session: try SessionID(from: &reader))
            let node = parts & Self.nodeBit == 0 ? nil : try NodeID(from: &reader)
            let count = isFirst ? AttemptCount.first : try AttemptCount(from: &reader)
            guard isFirst || count != .first else { throw .notCanonical }
            base = .new(key, node: node, count: count)
        } else {
            guard isFirst, parts & Part.claimed == 0 else { throw .notCanonical }
            base = .row(try reader.raw(4).reduce(0 as UInt32) { $0 << 8 | UInt32($1) })
        }
        if parts & Part.exit != 0 {
            exit = ExitStatus(
                code: try reader.signed32(), wasOutOfMemory: parts & Part.outOfMemory != 0)
        }
        if parts & Part.reason != 0 { reason = try OutcomeReason(from: &reader) }
        if parts & Part.claimed != 0 { claimed = try reader.signed() }
        if parts & Part.started != 0 { started = try reader.signed() }
        if parts & Part.ended != 0 { ended = try reader.signed() }
        if head & RowPatch.usageBit != 0 { usage = try ResourceUsage(from: &reader) }
        guard parts == self.parts else { throw .notCanonical }
    }
}

import Model

/// What the disk keeps of a task: its record, and when this node saw its end, which is nobody
/// else's affair.
struct TaskRow: Hashable, Sendable {
    var delta: TaskDelta
    /// The node's `RunningTime` when it saw the end.
    ///
    /// Rows of ended tasks without it were written before there was a count: it began later.
    var endSeenMinutes: UInt32 = 0

    init(_ record: TaskRecord) {
        delta = TaskDelta(record)
        endSeenMinutes = record.endSeenMinutes
    }
}

extension TaskRow: WireCodable {
    func encode(into writer: inout ByteWriter) {
        delta.encode(into: &writer)
        if delta.boxedClose != nil { writer.varint(UInt64(endSeenMinutes)) }
    }

    init(from reader: inout ByteReader) throws(CodecError) {
        delta = try TaskDelta(from: &reader)
        if reader.remaining > 0 { endSeenMinutes = try RunningTime.minutes(from: &reader) }
    }
}

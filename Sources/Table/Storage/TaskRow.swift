import Model

/// A task's database row: its record, and when this node learned that the task had ended, which is
/// not replicated.
struct TaskRow: Hashable, Sendable {
    var delta: TaskDelta
    /// This node's `RunningTime`, in minutes, when it learned that the task had ended.
    ///
    /// Rows that predate `RunningTime` read as zero, which is correct, since that clock starts at
    /// zero.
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

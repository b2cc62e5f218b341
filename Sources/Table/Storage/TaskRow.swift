import Model

/// A task's database row: its record, and the local, unreplicated time when its end was seen.
struct TaskRow: Hashable, Sendable {
    var delta: TaskDelta
    /// The node's `RunningTime` when it saw the task's end.
    ///
    /// Rows written before `RunningTime` existed read as zero, which is correct.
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

/// The events of a task that its submitter gets a message about.
package struct NotifyEvents: OptionSet, Hashable, Sendable {
    /// One bit for each event; stored in specs.
    package let rawValue: UInt32

    /// The task has started.
    package static let start = NotifyEvents(rawValue: 1 << 0)
    /// The task has ended, in whatever way.
    package static let end = NotifyEvents(rawValue: 1 << 1)
    /// The task has ended without success.
    package static let fail = NotifyEvents(rawValue: 1 << 2)
    /// The task starts over.
    package static let requeue = NotifyEvents(rawValue: 1 << 3)
    /// The task has used 50, 80 or 90 % of its time limit.
    package static let (time50, time80, time90) = (
        NotifyEvents(rawValue: 1 << 4), NotifyEvents(rawValue: 1 << 5),
        NotifyEvents(rawValue: 1 << 6)
    )
    /// The task was stopped at its time limit.
    package static let timeout = NotifyEvents(rawValue: 1 << 7)
    /// No event, but a mark: the submitter's client stays with the task, and needs no message.
    package static let attached = NotifyEvents(rawValue: 1 << 8)

    /// Each event's name in `--notify` and in the API.
    package static let names: KeyValuePairs<String, NotifyEvents> = [
        "start": .start, "end": .end, "fail": .fail, "requeue": .requeue, "time-50": .time50,
        "time-80": .time80, "time-90": .time90, "timeout": .timeout,
    ]

    package init(rawValue: UInt32) {
        self.rawValue = rawValue
    }
}

extension NotifyEvents: WireCodable {
    package func encode(into writer: inout ByteWriter) { writer.varint(UInt64(rawValue)) }

    package init(from reader: inout ByteReader) throws(CodecError) {
        rawValue = try reader.varint32()
    }
}

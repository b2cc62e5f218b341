package import Model

/// Which messages about a task have been sent: a number for each topic, which only rises.
package struct SentMarks: Hashable, Sendable {
    /// What a message is about; the raw values are positions in the encoding.
    package enum Topic: Int, CaseIterable, Sendable {
        case start, requeue, timeLimit, end, results, idleGPU
    }

    private var marks = [UInt64](repeating: 0, count: Topic.allCases.count)

    package init() {}

    /// A topic's mark; 0 if no message was sent.
    package subscript(topic: Topic) -> UInt64 {
        get { marks[topic.rawValue] }
        set { marks[topic.rawValue] = newValue }
    }

    mutating func join(_ other: SentMarks) { marks = zip(marks, other.marks).map(max) }
}

extension SentMarks: WireCodable {
    /// Writes numbers of a fixed width, so that a merge never makes the encoding smaller.
    package func encode(into writer: inout ByteWriter) {
        for mark in marks { writer.fixed64(mark) }
    }

    package init(from reader: inout ByteReader) throws(CodecError) {
        for index in marks.indices { marks[index] = try reader.fixed64() }
        guard self != SentMarks() else { throw .notCanonical }
    }
}

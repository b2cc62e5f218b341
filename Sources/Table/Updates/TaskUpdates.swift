package import Model

/// What has changed about a task since its submission: one register for each setting.
///
/// Each register is a field of its own, and the larger encoding wins. Older nodes merge unknown
/// fields by the same rule, so they pass the registers on correctly.
package struct TaskUpdates: Hashable, Sendable {
    /// What a register holds; the raw values are tags of a record's fields.
    package enum Setting: UInt64, CaseIterable, Sendable {
        /// The time limit in milliseconds, or 0 for none.
        case timeLimit = 16
        case priority, first, hold, parallelMax
        /// Who canceled the task; the cancel flag itself is older, and apart.
        case cancel
    }

    /// A setting's value, and who wrote it when.
    package struct Register: Hashable, Sendable {
        /// The writer's time, or just after the former stamp if that is later.
        package var stamp: WallTime
        /// The number, or 1 and 0 for a switch.
        package var value: Int64
        /// Whether a time limit may delay a task for which room is kept.
        package var takesKeptRoom = false
        /// The name of the user or token.
        package var author: String
    }

    /// The settings that somebody has changed.
    package internal(set) var registers: [Setting: Register] = [:]
    /// What the task's node has made of the time limit.
    package var answer: TimeLimitAnswer?
    /// Which messages about the task have been sent.
    package var sent = SentMarks()

    private static let (answerTag, sentTag): (UInt64, UInt64) = (22, 23)
    /// The tags of a record's fields that this type reads and writes.
    static let tags = Setting.timeLimit.rawValue...sentTag
    /// The latest stamp, far beyond any clock.
    fileprivate static let stampMax: Int64 = 1 << 56

    package init() {}

    /// The registers that carry out an update, with stamps above those of `known`.
    package init(_ update: TaskUpdate, after known: TaskUpdates, at wall: WallTime) {
        let values: [Setting: Int64?] = [
            .timeLimit: update.timeLimit.map { ($0.nanoseconds + 999_999) / 1_000_000 },
            .priority: update.priority.map(Int64.init), .first: update.isFirst.map { $0 ? 1 : 0 },
            .hold: update.isHeld.map { $0 ? 1 : 0 },
            .parallelMax: update.parallelMax.map(Int64.init),
        ]
        for case (let setting, let value?) in values {
            registers[setting] = Register(value, by: update.author, after: known[setting], at: wall)
        }
        registers[.timeLimit]?.takesKeptRoom = update.takesKeptRoom
    }

    /// The register that says who canceled a task.
    package init(canceledBy author: String, at wall: WallTime) {
        registers[.cancel] = Register(1, by: author, after: nil, at: wall)
    }

    /// A setting's register; `nil` if it is as submitted.
    package subscript(setting: Setting) -> Register? { registers[setting] }

    /// Whether the registers change how the task runs, which an older node would ignore.
    package var changesSpec: Bool { registers.keys.contains { $0 != .cancel } }

    @discardableResult
    mutating func join(_ other: TaskUpdates) -> Bool {
        let before = self
        registers.merge(other.registers, uniquingKeysWith: Self.larger)
        if let theirs = other.answer { answer = Self.larger(answer ?? theirs, theirs) }
        sent.join(other.sent)
        return self != before
    }

    private static func larger<Value: WireCodable>(_ left: Value, _ right: Value) -> Value {
        left.encoded.lexicographicallyPrecedes(right.encoded) ? right : left
    }

    /// Writes each register as a tagged field.
    func encode(into fields: inout ByteWriter) {
        for setting in Setting.allCases {
            guard let register = registers[setting] else { continue }
            fields.field(setting.rawValue) { register.encode(into: &$0) }
        }
        if let answer { fields.field(Self.answerTag) { answer.encode(into: &$0) } }
        if sent != SentMarks() { fields.field(Self.sentTag) { sent.encode(into: &$0) } }
    }

    /// Reads the field with one of `tags`.
    mutating func read(_ tag: UInt64, from reader: inout ByteReader) throws(CodecError) {
        if let setting = Setting(rawValue: tag) {
            registers[setting] = try Register(from: &reader)
        } else if tag == Self.answerTag {
            answer = try TimeLimitAnswer(from: &reader)
        } else {
            sent = try SentMarks(from: &reader)
        }
    }
}

extension TaskUpdates.Register: WireCodable {
    fileprivate init(_ value: Int64, by author: String, after former: Self?, at wall: WallTime) {
        let time = max(wall.milliseconds, (former?.stamp.milliseconds ?? 0) + 1)
        self.init(
            stamp: WallTime(milliseconds: min(time, TaskUpdates.stampMax)), value: value,
            author: author.cut(toBytes: TaskSpec.submitterSizeBytesMax))
    }

    /// The value as a time limit; `nil` for none.
    package var timeLimit: Duration? {
        value > 0 ? min(.milliseconds(value), TaskUpdate.timeLimitMax) : nil
    }

    /// Writes the stamp first, so that the later register has the larger encoding.
    package func encode(into writer: inout ByteWriter) {
        writer.fixed64(UInt64(clamping: stamp.milliseconds))
        writer.fixed64(UInt64(bitPattern: value))
        writer.bool(takesKeptRoom)
        writer.string(author)
    }

    package init(from reader: inout ByteReader) throws(CodecError) {
        stamp = try WallTime(stampFrom: &reader)
        value = Int64(bitPattern: try reader.fixed64())
        takesKeptRoom = try reader.bool()
        author = try reader.string(max: TaskSpec.submitterSizeBytesMax)
    }
}

extension WallTime {
    /// Reads a register's stamp, whose bytes sort as the time does.
    init(stampFrom reader: inout ByteReader) throws(CodecError) {
        let time = try reader.fixed64()
        guard time <= TaskUpdates.stampMax else { throw .outOfBounds }
        self.init(milliseconds: Int64(time))
    }
}

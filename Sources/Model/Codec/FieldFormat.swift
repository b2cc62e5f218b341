/// How the content of a tagged field is written and read.
struct FieldFormat<Value>: Sendable {
    let write: @Sendable (Value, inout ByteWriter) -> Void
    let read: @Sendable (inout ByteReader) throws(CodecError) -> Value
}

extension FieldFormat where Value: WireCodable & SendableMetatype {
    /// The format that uses the value's own `WireCodable` encoding.
    static var codable: Self {
        Self(
            write: { $0.encode(into: &$1) },
            read: { (reader) throws(CodecError) in try Value(from: &reader) })
    }
}

extension FieldFormat<String> {
    /// UTF-8 of at most `max` bytes.
    static func text(max: Int) -> Self {
        Self(
            write: { $1.string($0) },
            read: { (reader) throws(CodecError) in try reader.string(max: max) })
    }
}

extension FieldFormat<UInt64> {
    static let varint = Self(
        write: { $1.varint($0) }, read: { (reader) throws(CodecError) in try reader.varint() })
}

extension FieldFormat<UInt32> {
    static let varint32 = Self(
        write: { $1.varint(UInt64($0)) },
        read: { (reader) throws(CodecError) in try reader.varint32() })
}

extension FieldFormat<Duration> {
    static let nanoseconds = Self(
        write: { $1.signed($0.nanoseconds) },
        read: { (reader) throws(CodecError) in .nanoseconds(try reader.signed()) })
}

extension FieldFormat {
    /// A counted list of at most `max` elements.
    static func list<Element>(of element: FieldFormat<Element>, max: Int) -> Self
    where Value == [Element] {
        Self(
            write: { values, writer in writer.list(values) { element.write($1, &$0) } },
            read: { (reader) throws(CodecError) in try reader.list(max: max, element.read) })
    }
}

/// A tagged field of a `TaskSpec`, with its encoding on the wire and on disk.
///
/// See `TaskSpec.fields` and `ContainerOptions.fields`. Never reuse a tag: a field whose meaning
/// changes gets a new one. From tag 20 on, parity tells older nodes how to treat an unknown field:
/// if even, they must not run the task; if odd, they may ignore the field.
struct SpecField: Sendable {
    typealias Property<Value> = WritableKeyPath<TaskSpec, Value>

    let tag: UInt64
    /// Writes tag, size and content, or nothing if the field is omitted.
    let write: @Sendable (UnsafePointer<TaskSpec>, inout ByteWriter) -> Void
    /// Decodes the field's value into a spec.
    let read: @Sendable (inout TaskSpec, inout ByteReader) throws(CodecError) -> Void

    /// A field that is written unless `isOmitted` says so.
    static func value<Value>(
        _ tag: UInt64, _ property: Property<Value>, _ format: FieldFormat<Value>,
        unless isOmitted: @escaping @Sendable (Value) -> Bool = { _ in false }
    ) -> SpecField {
        let slot = Slot(property)
        return SpecField(
            tag: tag,
            write: { spec, writer in
                let value = slot.value(in: spec)
                if !isOmitted(value) { writer.field(tag) { format.write(value, &$0) } }
            },
            read: { (spec, reader) throws(CodecError) in
                slot.set(try format.read(&reader), in: &spec)
            })
    }

    /// A field that is omitted when it is `nil`.
    static func optional<Value>(
        _ tag: UInt64, _ property: Property<Value?>, _ format: FieldFormat<Value>
    ) -> SpecField {
        let slot = Slot(property)
        return SpecField(
            tag: tag,
            write: { spec, writer in
                guard let value = slot.value(in: spec) else { return }
                writer.field(tag) { format.write(value, &$0) }
            },
            read: { (spec, reader) throws(CodecError) in
                slot.set(try format.read(&reader), in: &spec)
            })
    }

    /// A list that is omitted when it is empty.
    static func list<Element>(
        _ tag: UInt64, _ property: Property<[Element]>, of element: FieldFormat<Element>, max: Int
    ) -> SpecField {
        value(tag, property, .list(of: element, max: max), unless: { $0.isEmpty })
    }

    /// A Boolean that is omitted when it is false.
    static func flag(_ tag: UInt64, _ property: Property<Bool>) -> SpecField {
        flag(tag, property, is: true)
    }

    /// A field for a two-valued property: the byte 1 if the property equals `set`, else omitted.
    static func flag<Value: Equatable & Sendable>(
        _ tag: UInt64, _ property: Property<Value>, is set: Value
    ) -> SpecField {
        let format = FieldFormat<Value>(
            write: { $1.byte(1) },
            read: { (reader) throws(CodecError) in
                guard try reader.byte() == 1 else { throw .malformed }
                return set
            })
        return value(tag, property, format, unless: { $0 != set })
    }
}

/// A stored property's byte offset in a spec.
///
/// Following a key path copies the whole spec for each field, which halves the task table's speed.
/// So each key path is turned into an offset once.
private struct Slot<Value>: Sendable {
    private let offset: Int

    init(_ property: SpecField.Property<Value>) {
        guard let offset = MemoryLayout<TaskSpec>.offset(of: property) else {
            preconditionFailure("a spec field must be a stored property without observers")
        }
        self.offset = offset
    }

    func value(in spec: UnsafePointer<TaskSpec>) -> Value {
        (UnsafeRawPointer(spec) + offset).assumingMemoryBound(to: Value.self).pointee
    }

    func set(_ value: Value, in spec: inout TaskSpec) {
        withUnsafeMutablePointer(to: &spec) {
            (UnsafeMutableRawPointer($0) + offset).assumingMemoryBound(to: Value.self).pointee =
                value
        }
    }
}

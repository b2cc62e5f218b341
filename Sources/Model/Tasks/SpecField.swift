/// One tagged field of a `TaskSpec` on the wire and on disk; encoding and decoding both follow from it.
///
/// The rows are in `TaskSpec.fields` and `ContainerOptions.fields`. A tag is never reused, and a
/// field whose content changes its meaning gets a new one. From 20 on, use an even tag if a node that
/// does not know the field must not run the task, and an odd tag if it may ignore the field.
struct SpecField: Sendable {
    typealias Property<Value> = any WritableKeyPath<TaskSpec, Value> & Sendable

    let tag: UInt64
    /// Writes tag, size and content, or nothing if the field is omitted.
    let write: @Sendable (TaskSpec, inout ByteWriter) -> Void
    /// Reads the content.
    let read: @Sendable (inout TaskSpec, inout ByteReader) throws(CodecError) -> Void

    /// A field that is written unless `isOmitted` says so.
    static func value<Value>(
        _ tag: UInt64, _ property: Property<Value>, _ format: FieldFormat<Value>,
        unless isOmitted: @escaping @Sendable (Value) -> Bool = { _ in false }
    ) -> SpecField {
        SpecField(
            tag: tag,
            write: { spec, writer in
                let value = spec[keyPath: property]
                if !isOmitted(value) { writer.field(tag) { format.write(value, &$0) } }
            },
            read: { (spec, reader) throws(CodecError) in
                spec[keyPath: property] = try format.read(&reader)
            })
    }

    /// A field that is omitted when it is `nil`.
    static func optional<Value>(
        _ tag: UInt64, _ property: Property<Value?>, _ format: FieldFormat<Value>
    ) -> SpecField {
        SpecField(
            tag: tag,
            write: { spec, writer in
                guard let value = spec[keyPath: property] else { return }
                writer.field(tag) { format.write(value, &$0) }
            },
            read: { (spec, reader) throws(CodecError) in
                spec[keyPath: property] = try format.read(&reader)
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

    /// A property with two values: the byte 1 stands for `set`, and the default is omitted.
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

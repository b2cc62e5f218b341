import Model

/// The lock's generation as stored on disk.
struct LockGenerationRow: WireCodable {
    var generation: UInt32

    static let key: [UInt8] = [2]

    /// The write that stores this row.
    var write: DurableWrite { .put(.session, key: Self.key, value: encoded) }

    func encode(into writer: inout ByteWriter) { writer.varint(UInt64(generation)) }

    init(generation: UInt32) { self.generation = generation }

    init(from reader: inout ByteReader) throws(CodecError) {
        generation = try reader.varint32()
        guard generation > 0 else { throw .malformed }
    }
}

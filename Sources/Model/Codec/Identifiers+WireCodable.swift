/// An identifier whose wire encoding is just its raw bits.
public protocol WireIdentifier {
    /// The type of the identifier's raw bits.
    associatedtype Bits
    /// The identifier's raw bits.
    var value: Bits { get }
    /// Makes an identifier from its bits.
    init(_ value: Bits)
}

extension WireIdentifier where Bits == Wide128 {
    /// Writes sixteen bytes.
    @inlinable
    public func encode(into writer: inout ByteWriter) { writer.wide(value) }
    /// Reads sixteen bytes.
    @inlinable
    public init(from reader: inout ByteReader) throws(CodecError) { self.init(try reader.wide()) }
}

extension WireIdentifier where Bits == UInt64 {
    /// Writes eight bytes.
    @inlinable
    public func encode(into writer: inout ByteWriter) { writer.fixed64(value) }
    /// Reads eight bytes.
    @inlinable
    public init(from reader: inout ByteReader) throws(CodecError) {
        self.init(try reader.fixed64())
    }
}

extension NodeID: WireCodable, WireIdentifier {}
extension ClusterID: WireCodable, WireIdentifier {}
extension TaskID: WireCodable, WireIdentifier {}
extension BootID: WireCodable, WireIdentifier {}
extension MachineID: WireCodable, WireIdentifier {}
extension SessionID: WireCodable, WireIdentifier {}

extension BirthDot: WireCodable {
    /// Writes the origin, then the sequence.
    @inlinable
    public func encode(into writer: inout ByteWriter) {
        origin.encode(into: &writer)
        writer.varint(sequence)
    }

    /// Reads the origin, then the sequence.
    @inlinable
    public init(from reader: inout ByteReader) throws(CodecError) {
        let origin = try BootID(from: &reader)
        self.init(origin: origin, sequence: try reader.varint())
    }
}

extension FencingToken: WireCodable {
    /// Writes the generation, then the index.
    @inlinable
    public func encode(into writer: inout ByteWriter) {
        writer.varint(UInt64(generation))
        writer.varint(index)
    }

    /// Reads the generation, then the index.
    @inlinable
    public init(from reader: inout ByteReader) throws(CodecError) {
        let generation = try reader.varint32()
        self.init(generation: generation, index: try reader.varint())
    }
}

extension ContainerID: WireCodable {
    /// Writes task and token.
    @inlinable
    public func encode(into writer: inout ByteWriter) {
        task.encode(into: &writer)
        token.encode(into: &writer)
    }

    /// Reads task and token.
    @inlinable
    public init(from reader: inout ByteReader) throws(CodecError) {
        let task = try TaskID(from: &reader)
        self.init(task: task, token: try FencingToken(from: &reader))
    }
}

extension PeerAddress: WireCodable {
    /// Writes the address bytes, then the port.
    @inlinable
    public func encode(into writer: inout ByteWriter) {
        writer.blob(ip)
        writer.varint(UInt64(port))
    }

    /// Reads an address of four or sixteen bytes, then the port.
    @inlinable
    public init(from reader: inout ByteReader) throws(CodecError) {
        let ip = Array(try reader.blob(max: 16))
        guard ip.count == 4 || ip.count == 16 else { throw .malformed }
        self.init(ip: ip, port: UInt16(try reader.varint(max: UInt64(UInt16.max))))
    }
}

extension WallTime: WireCodable {
    /// Writes the milliseconds, signed.
    @inlinable
    public func encode(into writer: inout ByteWriter) { writer.signed(milliseconds) }
    /// Reads the milliseconds, signed.
    @inlinable
    public init(from reader: inout ByteReader) throws(CodecError) {
        self.init(milliseconds: try reader.signed())
    }
}

extension TaskOutcome: WireCodable {
    /// Writes kind, exit status if any, and reason.
    @inlinable
    public func encode(into writer: inout ByteWriter) {
        writer.byte(kind.rawValue)
        writer.bool(exit != nil)
        if let exit {
            writer.signed(Int64(exit.code))
            writer.bool(exit.wasOutOfMemory)
        }
        reason.encode(into: &writer)
    }

    /// Reads kind, exit status if any, and reason.
    @inlinable
    public init(from reader: inout ByteReader) throws(CodecError) {
        guard let kind = Kind(rawValue: try reader.byte()) else { throw .malformed }
        var exit: ExitStatus?
        if try reader.bool() {
            exit = ExitStatus(code: try reader.signed32(), wasOutOfMemory: try reader.bool())
        }
        self.init(kind: kind, exit: exit, reason: try OutcomeReason(from: &reader))
    }
}

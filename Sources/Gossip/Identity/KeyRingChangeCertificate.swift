import Model

/// A key-ring change, signed by a voter that has it in its log.
///
/// Non-voters accept it if they know that the signer is a voter.
struct KeyRingChangeCertificate: Hashable, Sendable {
    var ringChange: KeyRingChange
    var signer: NodeID
    var signature: [UInt8] = []

    func statement(in cluster: ClusterID) -> [UInt8] {
        var writer = ByteWriter()
        writer.raw("magpie-amendment-1".utf8)
        cluster.encode(into: &writer)
        ringChange.encode(into: &writer)
        signer.encode(into: &writer)
        return writer.bytes
    }
}

extension KeyRingChangeCertificate: WireCodable {
    func encode(into writer: inout ByteWriter) {
        ringChange.encode(into: &writer)
        signer.encode(into: &writer)
        writer.raw(signature)
    }

    init(from reader: inout ByteReader) throws(CodecError) {
        ringChange = try KeyRingChange(from: &reader)
        signer = try NodeID(from: &reader)
        signature = Array(try reader.raw(Signature.sizeBytes))
    }
}

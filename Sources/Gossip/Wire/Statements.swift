import Model

/// A member's signed announcement that it is alive, with its address and metadata.
struct AliveStatement: Hashable, Sendable {
    var subject: NodeID
    var incarnation: UInt64
    /// The boot ID of the announcing process; if two processes of one node are alive, one is a
    /// duplicate.
    var boot: BootID
    var address: PeerAddress
    /// The metadata's original bytes, so that any version can verify the signature.
    var metadata: [UInt8]
    var signature: [UInt8] = []

    func statement(in cluster: ClusterID) -> [UInt8] {
        var writer = ByteWriter()
        writer.raw("magpie-alive-1".utf8)
        cluster.encode(into: &writer)
        encodeBody(into: &writer)
        return writer.bytes
    }

    private func encodeBody(into writer: inout ByteWriter) {
        subject.encode(into: &writer)
        writer.varint(incarnation)
        boot.encode(into: &writer)
        address.encode(into: &writer)
        writer.blob(metadata)
    }

    /// Whether this alive message supersedes `other`, which is about the same member.
    ///
    /// The order is total, so all nodes pick the same message even if two processes sign with one
    /// key.
    func isNewer(than other: AliveStatement) -> Bool {
        (incarnation, boot) > (other.incarnation, other.boot)
    }
}

/// A member's signed announcement that it leaves.
struct LeaveStatement: Hashable, Sendable {
    var subject: NodeID
    var incarnation: UInt64
    var signature: [UInt8] = []

    func statement(in cluster: ClusterID) -> [UInt8] {
        var writer = ByteWriter()
        writer.raw("magpie-leave-1".utf8)
        cluster.encode(into: &writer)
        subject.encode(into: &writer)
        writer.varint(incarnation)
        return writer.bytes
    }
}

/// An accuser's signed report that a member failed a probe.
///
/// A single report only makes its receiver probe that member.
struct SuspectStatement: Hashable, Sendable {
    var subject: NodeID
    var incarnation: UInt64
    var accuser: NodeID
    var signature: [UInt8] = []

    func statement(in cluster: ClusterID) -> [UInt8] {
        var writer = ByteWriter()
        writer.raw("magpie-suspect-1".utf8)
        cluster.encode(into: &writer)
        subject.encode(into: &writer)
        writer.varint(incarnation)
        accuser.encode(into: &writer)
        return writer.bytes
    }
}

/// A piece of news that spreads from member to member.
enum Rumour: Hashable, Sendable {
    case alive(AliveStatement)
    case leave(LeaveStatement)
    case suspect(SuspectStatement)
    case admission(Admission)
    case ringChange(KeyRingChangeCertificate)

    /// What a rumour is about; a newer rumour replaces an older one on its topic.
    enum Topic: Hashable, Comparable {
        case admission(NodeID)
        case state(NodeID)
        case suspicion(NodeID)
        case ringChange(FencingToken)
    }

    /// The admission, if the rumour is one.
    var admission: Admission? {
        if case .admission(let admission) = self { admission } else { nil }
    }

    var topic: Topic {
        switch self {
        case .alive(let alive): .state(alive.subject)
        case .leave(let leave): .state(leave.subject)
        case .suspect(let suspect): .suspicion(suspect.subject)
        case .admission(let admission): .admission(admission.nodeKey.id)
        case .ringChange(let certificate): .ringChange(certificate.ringChange.mark)
        }
    }
}

extension AliveStatement: WireCodable {
    func encode(into writer: inout ByteWriter) {
        encodeBody(into: &writer)
        writer.raw(signature)
    }

    init(from reader: inout ByteReader) throws(CodecError) {
        subject = try NodeID(from: &reader)
        incarnation = try reader.varint()
        boot = try BootID(from: &reader)
        address = try PeerAddress(from: &reader)
        metadata = Array(try reader.blob(max: NodeMetadata.sizeBytesMax + 4))
        signature = Array(try reader.raw(Signature.sizeBytes))
    }
}

extension LeaveStatement: WireCodable {
    func encode(into writer: inout ByteWriter) {
        subject.encode(into: &writer)
        writer.varint(incarnation)
        writer.raw(signature)
    }

    init(from reader: inout ByteReader) throws(CodecError) {
        subject = try NodeID(from: &reader)
        incarnation = try reader.varint()
        signature = Array(try reader.raw(Signature.sizeBytes))
    }
}

extension SuspectStatement: WireCodable {
    func encode(into writer: inout ByteWriter) {
        subject.encode(into: &writer)
        writer.varint(incarnation)
        accuser.encode(into: &writer)
        writer.raw(signature)
    }

    init(from reader: inout ByteReader) throws(CodecError) {
        subject = try NodeID(from: &reader)
        incarnation = try reader.varint()
        accuser = try NodeID(from: &reader)
        signature = Array(try reader.raw(Signature.sizeBytes))
    }
}

extension Rumour: WireCodable {
    func encode(into writer: inout ByteWriter) {
        switch self {
        case .alive(let alive):
            writer.byte(1)
            alive.encode(into: &writer)
        case .leave(let leave):
            writer.byte(2)
            leave.encode(into: &writer)
        case .suspect(let suspect):
            writer.byte(3)
            suspect.encode(into: &writer)
        case .admission(let admission):
            writer.byte(4)
            admission.encode(into: &writer)
        case .ringChange(let certificate):
            writer.byte(5)
            certificate.encode(into: &writer)
        }
    }

    init(from reader: inout ByteReader) throws(CodecError) {
        switch try reader.byte() {
        case 1: self = .alive(try AliveStatement(from: &reader))
        case 2: self = .leave(try LeaveStatement(from: &reader))
        case 3: self = .suspect(try SuspectStatement(from: &reader))
        case 4: self = .admission(try Admission(from: &reader))
        case 5: self = .ringChange(try KeyRingChangeCertificate(from: &reader))
        default: throw .malformed
        }
    }
}

import Model

/// What rank 0 asks of a rank in one round; repeated until it is answered.
struct PartQuery: Equatable, Sendable {
    /// The round.
    var round: UInt64
    /// The rank's container.
    var container: ContainerID
    /// Without it: read your folder. With it: has the folder changed since it gave this part?
    var part: BlobDigest?
}

/// A rank's answer.
struct PartAnswer: Equatable, Sendable {
    var query: PartQuery
    /// The part that was read, or that is confirmed.
    var result: Result<FileTree, CheckpointFailure>
}

extension PartQuery {
    func encode(into writer: inout ByteWriter) {
        container.encode(into: &writer)
        writer.bool(part != nil)
        part?.encode(into: &writer)
    }

    init(round: UInt64, from reader: inout ByteReader) throws(CodecError) {
        self.init(
            round: round, container: try ContainerID(from: &reader),
            part: try reader.bool() ? try BlobDigest(from: &reader) : nil)
    }
}

extension PartAnswer {
    func encode(into writer: inout ByteWriter) {
        query.encode(into: &writer)
        switch result {
        case .success(let tree):
            writer.bool(true)
            tree.encode(into: &writer)
        case .failure(let failure):
            writer.bool(false)
            failure.encode(into: &writer)
        }
    }

    init(round: UInt64, from reader: inout ByteReader) throws(CodecError) {
        query = try PartQuery(round: round, from: &reader)
        result =
            try reader.bool()
            ? .success(try FileTree(from: &reader)) : .failure(try CheckpointFailure(from: &reader))
    }
}

extension CheckpointFailure {
    func encode(into writer: inout ByteWriter) {
        writer.string(cause.rawValue)
        writer.string(detail)
    }

    init(from reader: inout ByteReader) throws(CodecError) {
        guard let cause = Cause(rawValue: try reader.string(max: Self.detailSizeBytesMax)) else {
            throw .malformed
        }
        self.init(cause, detail: try reader.string(max: Self.detailSizeBytesMax))
    }
}

package import Model

/// Which of a task's checkpoints are excluded from automatic resume, and the latest remark.
///
/// A merge must never yield a smaller encoding: release 0.3.0 does not know this record field, and
/// merges it by keeping the larger encoding. Both values therefore only grow.
package struct CheckpointExtras: Hashable, Sendable {
    /// A notice to the user about a checkpoint, with the token of the attempt that it concerns.
    package struct Remark: Hashable, Sendable {
        var token: FencingToken
        var remark: CheckpointRemark

        /// Pairs a remark with its attempt's token.
        package init(token: FencingToken, remark: CheckpointRemark) {
            (self.token, self.remark) = (token, remark)
        }
    }

    private(set) var remark: Remark?
    /// The checkpoints that no attempt resumes from automatically, newest first.
    private(set) var setAside: [SetAsideCheckpoint] = []

    /// Makes a value with one update, for merging.
    package init(setAside: SetAsideCheckpoint? = nil, remark: Remark? = nil) {
        self.setAside = setAside.map { [$0] } ?? []
        self.remark = remark
    }

    @discardableResult
    mutating func join(_ other: CheckpointExtras) -> Bool {
        let before = self
        let all = setAside + other.setAside.filter { !setAside.contains($0) }
        setAside = Array(
            all.sorted { $1.bytes.lexicographicallyPrecedes($0.bytes) }
                .prefix(SetAsideCheckpoint.countMax))
        if (remark?.bytes ?? []).lexicographicallyPrecedes(other.remark?.bytes ?? []) {
            remark = other.remark
        }
        return self != before
    }
}

extension CheckpointExtras: WireCodable {
    /// Writes the remark, then the checkpoints excluded from automatic resume, without a count.
    package func encode(into writer: inout ByteWriter) {
        writer.bool(remark != nil)
        writer.raw((remark?.bytes ?? []) + setAside.flatMap(\.bytes))
    }

    /// Reads the remark and the checkpoints excluded from automatic resume, checking size limits.
    package init(from reader: inout ByteReader) throws(CodecError) {
        if try reader.bool() {
            let token = try FencingToken(ordered: &reader)
            let limit = CheckpointFailure.detailSizeBytesMax
            guard let cause = CheckpointRemark.Cause(rawValue: try reader.string(max: limit))
            else { throw .malformed }
            let detail = try reader.string(max: limit)
            remark = Remark(token: token, remark: CheckpointRemark(cause, detail: detail))
        }
        while reader.remaining > 0 {
            guard setAside.count < SetAsideCheckpoint.countMax else { throw .outOfBounds }
            let entry = try SetAsideCheckpoint(ordered: &reader)
            guard setAside.last.map({ entry.bytes.lexicographicallyPrecedes($0.bytes) }) ?? true
            else { throw .notCanonical }
            setAside.append(entry)
        }
    }
}

extension CheckpointExtras.Remark {
    fileprivate var bytes: [UInt8] {
        var writer = ByteWriter()
        writer.raw(token.orderedBytes)
        writer.string(remark.cause.rawValue)
        writer.string(remark.detail)
        return writer.bytes
    }
}

extension SetAsideCheckpoint {
    fileprivate var bytes: [UInt8] {
        var writer = ByteWriter()
        writer.raw(checkpoint.token.orderedBytes)
        writer.fixed64(checkpoint.sequence)
        checkpoint.tree.encode(into: &writer)
        checkpoint.time.encode(into: &writer)
        writer.byte(cause.rawValue)
        return writer.bytes
    }

    fileprivate init(ordered reader: inout ByteReader) throws(CodecError) {
        let checkpoint = Checkpoint(
            token: try FencingToken(ordered: &reader), sequence: try reader.fixed64(),
            tree: try FileTree(from: &reader), time: try WallTime(from: &reader))
        guard let cause = Cause(rawValue: try reader.byte()),
            checkpoint.sequence <= Checkpoint.finalSequence
        else { throw .malformed }
        self.init(checkpoint, cause: cause)
    }
}

extension FencingToken {
    /// The fencing token as bytes that sort in the same order as tokens do.
    var orderedBytes: [UInt8] {
        var writer = ByteWriter()
        writer.fixed64(UInt64(generation))
        writer.fixed64(index)
        return writer.bytes
    }

    init(ordered reader: inout ByteReader) throws(CodecError) {
        guard let generation = UInt32(exactly: try reader.fixed64()) else { throw .outOfBounds }
        self.init(generation: generation, index: try reader.fixed64())
    }
}

extension TaskRecord {
    /// The checkpoints that no attempt resumes from automatically, newest first.
    package var setAside: [SetAsideCheckpoint] { content.checkpointExtras?.content.setAside ?? [] }

    /// The latest notice about a checkpoint; `nil` once a later attempt has recorded a checkpoint.
    package var checkpointRemark: CheckpointRemark? {
        guard let latest = content.checkpointExtras?.content.remark,
            knownCheckpoints.checkpoints.first?.token ?? .zero <= latest.token
        else { return nil }
        return latest.remark
    }
}

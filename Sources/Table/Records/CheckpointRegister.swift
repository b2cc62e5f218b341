package import Model

/// A task's two newest checkpoints, and whether the last try to take one failed; grow-only.
///
/// This is a field of the task's record, not of an attempt's row, because a merge replaces a row as
/// a whole. That could bring back an older checkpoint, or drop a lost node's checkpoint.
package struct CheckpointRegister: Hashable, Sendable {
    /// A record of a checkpoint that was attempted but not stored.
    package struct Note: Hashable, Sendable {
        /// The fencing token of the attempt whose checkpoint was not stored.
        package var token: FencingToken
        /// The unstored checkpoint's sequence number; stored checkpoints use the same counter.
        var sequence: UInt64
        /// Why the checkpoint was not stored; release 0.3.0 writes `nil` for unchanged files.
        var failure: CheckpointFailure?

        /// Makes a note about a checkpoint that was not stored.
        package init(token: FencingToken, sequence: UInt64, failure: CheckpointFailure? = nil) {
            (self.token, self.sequence, self.failure) = (token, sequence, failure)
        }

        fileprivate func precedes(_ other: Note) -> Bool {
            guard (token, sequence) == (other.token, other.sequence) else {
                return (token, sequence) < (other.token, other.sequence)
            }
            return text.lexicographicallyPrecedes(other.text)
        }

        private var text: [UInt8] {
            failure.map { Array("\($0.cause.rawValue) \($0.detail)".utf8) } ?? []
        }
    }

    /// How many checkpoints are kept.
    package static let countMax = 2

    /// The stored checkpoints, newest first.
    package private(set) var checkpoints: [Checkpoint] = []
    /// The newest note about a checkpoint that was not stored.
    package private(set) var note: Note?

    /// Makes a register with one update, for merging.
    package init(_ checkpoint: Checkpoint? = nil, note: Note? = nil) {
        checkpoints = checkpoint.map { [$0] } ?? []
        self.note = note
    }

    /// Why the latest checkpoint could not be stored; `nil` if a later one was stored.
    package var warning: CheckpointFailure? {
        guard let note, let newest = checkpoints.first else { return note?.failure }
        return (newest.token, newest.sequence) < (note.token, note.sequence) ? note.failure : nil
    }

    /// The highest checkpoint sequence number that an attempt is known to have used.
    package func lastSequence(of token: FencingToken) -> UInt64? {
        let used = checkpoints.filter { $0.token == token }.map(\.sequence)
        return (used + (note.map { $0.token == token ? [$0.sequence] : [] } ?? [])).max()
    }

    @discardableResult
    mutating func join(_ other: CheckpointRegister) -> Bool {
        let before = self
        let all = checkpoints + other.checkpoints.filter { !checkpoints.contains($0) }
        checkpoints = Array(all.sorted(by: >).prefix(CheckpointRegister.countMax))
        if let theirs = other.note, note?.precedes(theirs) != false { note = theirs }
        return self != before
    }
}

extension CheckpointRegister: WireCodable {
    /// Encodes the checkpoints, and any note about a failure to store a checkpoint.
    package func encode(into writer: inout ByteWriter) {
        writer.list(checkpoints) { $1.encode(into: &$0) }
        writer.bool(note != nil)
        guard let note else { return }
        note.token.encode(into: &writer)
        writer.varint(note.sequence)
        writer.bool(note.failure != nil)
        note.failure?.encode(into: &writer)
    }

    /// Decodes the checkpoints and any note about a failure to store a checkpoint, checking size
    /// limits.
    package init(from reader: inout ByteReader) throws(CodecError) {
        checkpoints = try reader.list(max: Self.countMax) { (reader) throws(CodecError) in
            try Checkpoint(from: &reader)
        }
        guard zip(checkpoints, checkpoints.dropFirst()).allSatisfy({ $0 > $1 }) else {
            throw .notCanonical
        }
        guard try reader.bool() else { return }
        note = Note(token: try FencingToken(from: &reader), sequence: try reader.varint())
        if try reader.bool() { note?.failure = try CheckpointFailure(from: &reader) }
    }
}

extension TaskRecord {
    /// The checkpoint register, plus checkpoints that so far appear only in attempts' results.
    package var knownCheckpoints: CheckpointRegister {
        guard let settings = spec.checkpoint else { return CheckpointRegister() }
        var register = content.checkpoints?.content ?? CheckpointRegister()
        for reason in attempts.map(\.reason) + [outcome?.reason ?? ""] {
            guard let named = reason.outputs.checkpoint, named != settings.start else { continue }
            register.join(CheckpointRegister(named))
        }
        return register
    }

    /// The checkpoints to resume from, best first: the task's own, then an inherited one.
    package var checkpoints: [Checkpoint] {
        guard let settings = spec.checkpoint else { return [] }
        return knownCheckpoints.checkpoints + (settings.start.map { [$0] } ?? [])
    }

    /// The spec with the checkpoint that the next attempt would start from.
    package var resumingSpec: TaskSpec {
        guard let newest = checkpoints.first else { return spec }
        var spec = spec
        spec.checkpoint?.start = newest
        return spec
    }

    /// The last known checkpoint of an attempt that an earlier daemon process started.
    package func lastCheckpoint(of row: AttemptRow) -> Checkpoint? {
        checkpoints.first { $0.token == row.token || $0.time == row.reason.start?.time }
    }
}

extension CheckpointFailure {
    /// Writes a checkpoint failure's cause and detail.
    package func encode(into writer: inout ByteWriter) {
        writer.string(cause.rawValue)
        writer.string(detail)
    }

    /// Reads a checkpoint failure, checking size limits.
    package init(from reader: inout ByteReader) throws(CodecError) {
        guard let cause = Cause(rawValue: try reader.string(max: Self.detailSizeBytesMax)) else {
            throw .malformed
        }
        self.init(cause, detail: try reader.string(max: Self.detailSizeBytesMax))
    }
}

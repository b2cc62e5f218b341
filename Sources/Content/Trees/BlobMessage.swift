package import Messaging
package import Model
package import Table

/// A message about file trees; delivery is not guaranteed.
package enum BlobMessage: Equatable {
    /// Which of these trees do you store?
    case query(UInt64, [BlobDigest])
    /// The queried trees that the sender stores, and whether it is leaving the cluster.
    case storedTrees(UInt64, [BlobDigest], isLeaving: Bool)
    /// Fetch this tree from the sender and keep it; resent while the sender waits.
    case keep(UInt64, KeepRequest)
    /// Progress in fetching a tree for a `keep` request; also sent unasked when the fetch ends.
    case kept(UInt64, KeepState, receivedBytes: UInt64)
    /// Snapshot the files of the receiver's container; resent until answered.
    case snapshotQuery(SnapshotID, ContainerID, path: String?)
    /// The snapshot, or why there is none; `nil` while it is being taken.
    case snapshotAnswer(SnapshotID, Result<FileTree, Refusal>?)
    /// Which checkpoints of this task do you know?
    case checkpointQuery(UInt64, TaskID)
    /// The checkpoints that the sender's table has.
    case checkpointAnswer(UInt64, CheckpointRegister)
    /// Rank 0's query for a rank's checkpoint folder.
    case partQuery(PartQuery)
    case partAnswer(PartAnswer)
    /// How full is your store?
    case storeQuery(UInt64)
    /// The sender's store usage.
    case storeAnswer(UInt64, StoreUse)
    /// Serve a kept folder's files in place.
    case lendQuery(SnapshotID, ContainerID, path: String?)

    /// A tree that a peer is asked to keep.
    package struct KeepRequest: Equatable, Sendable {
        var tree: BlobDigest
        /// The space that the tree takes on the sender's disk.
        var diskBytes: UInt64
        /// Whether an unfinished task needs the tree; if not, the peer stores it only if it has
        /// spare space.
        var isUrgent: Bool
    }

    /// A peer's progress in storing a tree.
    package enum KeepState: UInt8, Sendable {
        case fetching = 1
        case stored = 2
        /// The tree's transfer was interrupted; the next `keep` request resumes it.
        case interrupted = 3
        /// The peer has no room, or is leaving.
        case refused = 4
    }

    /// The maximum number of trees in one query.
    package static let treesMax = 256
    /// How much of a refusal's text is sent.
    private static let refusalSizeBytesMax = 16 << 10

    var isLending: Bool { if case .lendQuery = self { true } else { false } }

    /// The numbers 7 and 13 were used by earlier releases.
    private enum Kind: UInt8 {
        case query = 1
        case storedTrees = 2
        case keep = 3
        case kept = 4
        case snapshotQuery = 5
        case snapshotAnswer = 6
        case checkpointQuery = 8
        case checkpointAnswer = 9
        case partQuery = 10
        case partAnswer = 11
        case storeQuery = 12
        case lendQuery = 14
        case storeAnswer = 15
    }
}

extension BlobMessage: WireCodable {
    /// Encodes the message's kind and fields.
    package func encode(into writer: inout ByteWriter) {
        func begin(_ kind: Kind, _ number: UInt64) {
            writer.byte(kind.rawValue)
            writer.varint(number)
        }
        switch self {
        case .query(let id, let trees):
            begin(.query, id)
            writer.list(trees) { $1.encode(into: &$0) }
        case .storedTrees(let id, let trees, let isLeaving):
            begin(.storedTrees, id)
            writer.list(trees) { $1.encode(into: &$0) }
            writer.bool(isLeaving)
        case .keep(let id, let request):
            begin(.keep, id)
            request.tree.encode(into: &writer)
            writer.varint(request.diskBytes)
            writer.bool(request.isUrgent)
        case .kept(let id, let state, let receivedBytes):
            begin(.kept, id)
            writer.byte(state.rawValue)
            writer.varint(receivedBytes)
        case .snapshotQuery(let id, let container, let path),
            .lendQuery(let id, let container, let path):
            begin(isLending ? .lendQuery : .snapshotQuery, id.value)
            container.encode(into: &writer)
            writer.bool(path != nil)
            if let path { writer.string(path) }
        case .snapshotAnswer(let id, let result):
            begin(.snapshotAnswer, id.value)
            BlobMessage.encode(result, into: &writer)
        case .checkpointQuery(let id, let task):
            begin(.checkpointQuery, id)
            task.encode(into: &writer)
        case .checkpointAnswer(let id, let register):
            begin(.checkpointAnswer, id)
            register.encode(into: &writer)
        case .partQuery(let query):
            begin(.partQuery, query.round)
            query.encode(into: &writer)
        case .partAnswer(let answer):
            begin(.partAnswer, answer.query.round)
            answer.encode(into: &writer)
        case .storeQuery(let id): begin(.storeQuery, id)
        case .storeAnswer(let id, let use):
            begin(.storeAnswer, id)
            for bytes in [use.usedBytes, use.unfetchedBytes, use.budgetBytes, use.freeBytes] {
                writer.varint(bytes)
            }
            writer.varint(use.dataRoomBytes)
        }
    }

    /// Reads a message; throws on an unknown kind.
    package init(from reader: inout ByteReader) throws(CodecError) {
        guard let kind = Kind(rawValue: try reader.byte()) else { throw .malformed }
        let number = try reader.varint()
        switch kind {
        case .query: self = .query(number, try BlobMessage.trees(from: &reader))
        case .storedTrees:
            let trees = try BlobMessage.trees(from: &reader)
            self = .storedTrees(number, trees, isLeaving: try reader.bool())
        case .keep:
            let request = KeepRequest(
                tree: try BlobDigest(from: &reader), diskBytes: try reader.varint(),
                isUrgent: try reader.bool())
            self = .keep(number, request)
        case .kept:
            guard let state = KeepState(rawValue: try reader.byte()) else { throw .malformed }
            self = .kept(number, state, receivedBytes: try reader.varint())
        case .snapshotQuery, .lendQuery:
            let container = try ContainerID(from: &reader)
            let path =
                try reader.bool() ? try reader.string(max: TaskFiles.pathSizeBytesMax) : nil
            let id = SnapshotID(number)
            self =
                kind == .lendQuery
                ? .lendQuery(id, container, path: path) : .snapshotQuery(id, container, path: path)
        case .snapshotAnswer:
            self = .snapshotAnswer(SnapshotID(number), try BlobMessage.result(from: &reader))
        case .checkpointQuery: self = .checkpointQuery(number, try TaskID(from: &reader))
        case .checkpointAnswer:
            self = .checkpointAnswer(number, try CheckpointRegister(from: &reader))
        case .partQuery: self = .partQuery(try PartQuery(round: number, from: &reader))
        case .partAnswer: self = .partAnswer(try PartAnswer(round: number, from: &reader))
        case .storeQuery: self = .storeQuery(number)
        case .storeAnswer:
            var use = StoreUse(
                usedBytes: try reader.varint(), unfetchedBytes: try reader.varint(),
                budgetBytes: try reader.varint(), freeBytes: try reader.varint())
            use.dataRoomBytes = try reader.varint()
            self = .storeAnswer(number, use)
        }
    }

    private static func trees(from reader: inout ByteReader) throws(CodecError) -> [BlobDigest] {
        try reader.list(max: treesMax) { (reader) throws(CodecError) in
            try BlobDigest(from: &reader)
        }
    }

    private static func encode(_ result: Result<FileTree, Refusal>?, into writer: inout ByteWriter)
    {
        switch result {
        case nil: writer.byte(0)
        case .success(let tree):
            writer.byte(1)
            tree.encode(into: &writer)
        case .failure(let refusal):
            writer.byte(2)
            writer.string(refusal.code.rawValue)
            let isShort = refusal.message.utf8.count <= refusalSizeBytesMax
            writer.string(isShort ? refusal.message : refusal.message.cut(toBytes: 512))
        }
    }

    private static func result(
        from reader: inout ByteReader
    ) throws(CodecError) -> Result<FileTree, Refusal>? {
        switch try reader.byte() {
        case 0: return nil
        case 1: return .success(try FileTree(from: &reader))
        case 2:
            guard let code = Refusal.Code(rawValue: try reader.string(max: refusalSizeBytesMax))
            else { throw .malformed }
            return .failure(Refusal(code, try reader.string(max: refusalSizeBytesMax)))
        default: throw .malformed
        }
    }
}

extension TargetAction {
    /// Sends a message to a peer.
    package static func send(blobs message: BlobMessage, to peer: NodeID) -> Self {
        .send(.blobs(message.encoded[...]), to: peer)
    }
}

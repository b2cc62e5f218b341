import Content
import Model
import Table

/// Reads the checkpoint folders of this node's ranks, and confirms that they are unchanged, at the
/// request of rank 0.
struct PartReader: Sendable {
    private struct Rank: Sendable {
        /// The query in progress, the node that sent it, and the resulting store request.
        var open: (query: PartQuery, asker: NodeID, request: CheckpointRequest)?
        var answer: PartAnswer?
        /// The last part that was read.
        var part: FileTree?
        /// Whether `part` was read after the program's end.
        var isPartFinal = false
    }

    private static let changed = CheckpointFailure(
        .busy, detail: "it changed while other ranks were read")

    private let node: NodeID
    private var ranks: [ContainerID: Rank] = [:]

    init(node: NodeID) {
        self.node = node
    }

    /// Handles rank 0's query about a checkpoint part; ignores it while the store is busy, since
    /// rank 0 retries.
    ///
    /// - Parameters:
    ///   - query: The part to read or confirm.
    ///   - asker: The node of rank 0.
    ///   - spec: The claim's spec; `nil` if the program does not run here.
    ///   - occasion: `.periodic`, unless rank 0 asks itself about a program that has ended.
    /// - Returns: The answer, or the request that leads to it.
    mutating func asked(
        _ query: PartQuery, by asker: NodeID, _ spec: TaskSpec?,
        occasion: CheckpointRequest.Occasion = .periodic
    ) -> [Action] {
        let id = query.container
        guard let spec, let settings = spec.checkpoint, !spec.kind.startsAlone else {
            let stopped = CheckpointFailure(.interrupted)
            return [send(PartAnswer(query: query, result: .failure(stopped)), to: asker)]
        }
        if let answer = ranks[id]?.answer, answer.query == query {
            return [send(answer, to: asker)]
        }
        // A final checkpoint's read replaces a periodic one that still waits for a quiet moment.
        if let open = ranks[id]?.open, occasion == .periodic || open.request.occasion == occasion,
            open.query == query || occasion == .periodic
        {
            return []
        }
        if query.part != nil, occasion != .periodic, ranks[id]?.isPartFinal != true {
            return [send(PartAnswer(query: query, result: .failure(Self.changed)), to: asker)]
        }
        var request = CheckpointRequest(
            spec: settings, files: spec.files ?? TaskFiles(inputs: nil), occasion: occasion,
            previous: query.part)
        request.step = query.part == nil ? .read(round: query.round) : .confirm(round: query.round)
        ranks[id, default: Rank()].open = (query, asker, request)
        return [.store(.storeCheckpoint(id, request))]
    }

    /// Answers rank 0's pending checkpoint query with the blob store's result.
    mutating func stored(
        _ id: ContainerID, _ request: CheckpointRequest, _ result: CheckpointResult
    ) -> [Action] {
        guard var rank = ranks[id], let (query, asker, asked) = rank.open, asked == request
        else { return [] }
        let former = rank.part
        var failure = Self.changed
        var part: FileTree?
        switch result {
        case .stored(let tree):
            (rank.part, rank.isPartFinal, part) = (tree, request.occasion != .periodic, tree)
        case .unchanged: part = former?.digest == query.part ? former : nil
        case .notStored(let cause): failure = cause
        case .storedWithRemark, .setAside: break
        }
        let answer = PartAnswer(
            query: query, result: part.map { .success($0) } ?? .failure(failure))
        (rank.open, rank.answer) = (nil, answer)
        ranks[id] = rank
        return (former == rank.part ? [] : Self.discard(former)) + [send(answer, to: asker)]
    }

    /// Releases the parts of ended attempts.
    mutating func keepHouse(isHeld: (ContainerID) -> Bool) -> [Action] {
        ranks.keys.filter { !isHeld($0) }.sorted().flatMap {
            Self.discard(ranks.removeValue(forKey: $0)?.part)
        }
    }

    private static func discard(_ part: FileTree?) -> [Action] {
        part.map { [.trees(.supersede($0.digest))] } ?? []
    }

    private func send(_ answer: PartAnswer, to asker: NodeID) -> Action {
        asker == node
            ? .checkpoints(.answered(answer)) : .send(blobs: .partAnswer(answer), to: asker)
    }
}

import Model

/// Gets file trees onto this node: for its own tasks and log reads, and for peers that want a copy.
struct TreeFetches: Sendable {
    /// A peer that waits for this node to store a tree.
    private struct Asker: Equatable, Sendable {
        let peer: NodeID
        let wait: UInt64
    }

    /// The requesters of one tree.
    private struct Demand: Sendable {
        /// Whether this node wants the tree for its own use, and so looks for it on all peers.
        var isOwn = false
        var askers: [Asker] = []
        var diskBytes: UInt64 = 0
    }

    /// How many waiting peers are notified per tree; the rest learn the result by polling.
    private static let askersMax = 64

    private var queue = FetchQueue()
    private var demands: [BlobDigest: Demand] = [:]

    var count: Int { queue.count }

    /// The space that the trees being fetched for peers will take.
    var promisedBytes: UInt64 { demands.values.reduce(0) { $0 &+ $1.diskBytes } }

    func isFetching(_ tree: BlobDigest) -> Bool { demands[tree] != nil }

    /// The peer that a tree is being read from.
    func source(of tree: BlobDigest) -> NodeID? { queue[.tree(tree)]?.source }

    /// Starts fetching a tree for this node's own use; the fetch ends with `Action.treeArrived` or
    /// `.treeUnavailable`.
    mutating func need(_ tree: BlobDigest, isNeeded: Bool, peers: [NodeID]) -> [Action] {
        let isNew = queue[.tree(tree)] == nil
        guard queue.add(.tree(tree), isNeeded: isNeeded) else {
            return [.treeUnavailable(tree, cause: "its node is fetching too many files")]
        }
        demands[tree, default: Demand()].isOwn = true
        return isNew ? [.trees(.findSources(tree, excluding: []))] : advance(peers)
    }

    /// Handles a peer's request to fetch and keep a tree that this node lacks.
    mutating func keep(
        _ request: BlobMessage.KeepRequest, for peer: NodeID, wait: UInt64, peers: [NodeID]
    ) -> [Action] {
        let root = BlobRoot.tree(request.tree)
        guard queue.add(root, isNeeded: request.isUrgent) else {
            return [.send(blobs: .kept(wait, .refused, receivedBytes: 0), to: peer)]
        }
        var demand = demands[request.tree] ?? Demand()
        demand.diskBytes = request.diskBytes
        let asker = Asker(peer: peer, wait: wait)
        if !demand.askers.contains(asker), demand.askers.count < TreeFetches.askersMax {
            demand.askers.append(asker)
        }
        demands[request.tree] = demand
        if queue[root]?.tried.contains(peer) == false { queue.offer([peer], for: root) }
        let state = BlobMessage.kept(
            wait, .fetching, receivedBytes: queue[root]?.receivedBytes ?? 0)
        return [.send(blobs: state, to: peer)] + advance(peers)
    }

    /// A search for a tree's sources has ended.
    mutating func found(_ holders: [NodeID], of tree: BlobDigest, peers: [NodeID]) -> [Action] {
        guard let fetch = queue[.tree(tree)] else { return [] }
        if holders.isEmpty {
            return fetch.lacksSources ? fail(tree, .interrupted, cause: fetch.problem) : []
        }
        queue.offer(holders, for: .tree(tree))
        return advance(peers)
    }

    mutating func progress(_ tree: BlobDigest, receivedBytes: UInt64) {
        queue.progress(.tree(tree), receivedBytes: receivedBytes)
    }

    /// Notifies the requesters that a tree is on disk, however it arrived.
    mutating func stored(_ tree: BlobDigest) -> [Action] {
        guard let demand = demands.removeValue(forKey: tree) else { return [] }
        let answers = answer(demand, .stored, receivedBytes: queue[.tree(tree)]?.receivedBytes ?? 0)
        // A running fetch keeps its slot in the queue until the blob store reports that it ended.
        if source(of: tree) == nil { queue.remove(.tree(tree)) }
        return answers + (demand.isOwn ? [.treeArrived(tree)] : [])
    }

    /// A transfer from one peer has ended.
    mutating func fetched(_ tree: BlobDigest, _ result: FetchResult, peers: [NodeID]) -> [Action] {
        let root = BlobRoot.tree(tree)
        guard source(of: tree) != nil else { return [] }
        guard demands[tree] != nil else {
            queue.remove(root)
            return advance(peers)
        }
        switch result {
        // If the fetch completed but the tree is not stored, it has been lost since: refetch it.
        case .complete, .missing: queue.sourceFailed(root, problem: nil)
        case .peerFailed(let problem): queue.sourceFailed(root, problem: problem)
        case .storeFailed(let cause): return fail(tree, .refused, cause: cause) + advance(peers)
        }
        return advance(peers)
    }

    private mutating func advance(_ peers: [NodeID]) -> [Action] {
        var actions: [Action] = []
        while let step = queue.nextStep(peers: peers) {
            switch step {
            case .transfer(let root, let source): actions.append(.fetch(root, from: source))
            case .exhausted(let root):
                guard case .tree(let tree) = root, let fetch = queue[root] else { continue }
                if demands[tree]?.isOwn == true, fetch.tried.count < FetchQueue.sourcesMax {
                    actions.append(.trees(.findSources(tree, excluding: fetch.tried)))
                } else {
                    actions += fail(tree, .interrupted, cause: fetch.problem)
                }
            }
        }
        return actions
    }

    private mutating func fail(
        _ tree: BlobDigest, _ state: BlobMessage.KeepState, cause: String
    ) -> [Action] {
        queue.remove(.tree(tree))
        guard let demand = demands.removeValue(forKey: tree) else { return [] }
        return answer(demand, state, receivedBytes: 0)
            + (demand.isOwn ? [.treeUnavailable(tree, cause: cause)] : [])
    }

    private func answer(
        _ demand: Demand, _ state: BlobMessage.KeepState, receivedBytes: UInt64
    ) -> [Action] {
        demand.askers.map {
            .send(blobs: .kept($0.wait, state, receivedBytes: receivedBytes), to: $0.peer)
        }
    }
}

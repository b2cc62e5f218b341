import Model

/// Decides which image or file tree is fetched when, and from which peer.
///
/// Each fetch tries its sources in turn; background fetches go last. The caller finds the sources,
/// moves the bytes, and calls `nextStep` after every change.
package struct FetchQueue: Sendable {
    /// What the caller must do next.
    enum Step {
        /// Get the blobs from this peer, then call `sourceFailed` or `remove`.
        case transfer(BlobRoot, from: NodeID)
        /// No source is left: call `offer` with more, or `remove`.
        case exhausted(BlobRoot)
    }

    /// One image or tree that is wanted here.
    struct Fetch: Sendable {
        /// Whether a task or a client waits for the fetch; otherwise it only makes a replica.
        fileprivate(set) var isNeeded: Bool
        /// The peer that is currently being read from.
        fileprivate(set) var source: NodeID?
        /// The peers tried so far, including the current one.
        fileprivate(set) var tried: [NodeID] = []
        /// Whether the fetch is queued.
        fileprivate(set) var isWaiting = false
        /// Why fetching from the most recent source peer failed.
        fileprivate(set) var problem = FetchQueue.noHolder
        /// How many bytes have arrived, from all sources.
        fileprivate(set) var receivedBytes: UInt64 = 0
        fileprivate var earlierBytes: UInt64 = 0
        fileprivate var untried: [NodeID] = []

        /// Whether the fetch is neither queued nor transferring.
        var lacksSources: Bool { source == nil && !isWaiting }
    }

    /// How many transfers run at a time.
    package static let activeMax = 8
    /// How many background transfers run at a time, so that they do not delay a task.
    static let backgroundMax = 2
    /// How many fetches there may be in all.
    static let countMax = 1_024
    /// How many peers one fetch tries.
    static let sourcesMax = 16
    /// The error of a fetch whose sources all lack the blobs.
    static let noHolder = "no reachable node has it"

    private var fetches: [BlobRoot: Fetch] = [:]
    private var needed: [BlobRoot] = []
    private var background: [BlobRoot] = []
    /// The fetches that have been assigned a source peer, in order of assignment.
    private(set) var active: [BlobRoot] = []

    /// How many fetches there are.
    var count: Int { fetches.count }

    /// The fetches that wait for their turn, next first.
    var waiting: [BlobRoot] { needed + background }

    subscript(root: BlobRoot) -> Fetch? { fetches[root] }

    /// Adds a fetch with no sources yet, or raises an existing one's priority; false if the queue
    /// is full.
    mutating func add(_ root: BlobRoot, isNeeded: Bool) -> Bool {
        guard let fetch = fetches[root] else {
            guard fetches.count < FetchQueue.countMax else { return false }
            fetches[root] = Fetch(isNeeded: isNeeded)
            return true
        }
        guard isNeeded, !fetch.isNeeded else { return true }
        fetches[root]?.isNeeded = true
        if fetch.isWaiting {
            background.removeAll { $0 == root }
            needed.append(root)
        }
        return true
    }

    /// Adds the source peers that a fetch has not tried yet, and queues the fetch.
    mutating func offer(_ sources: [NodeID], for root: BlobRoot) {
        guard var fetch = fetches[root] else { return }
        for source in sources where fetch.tried.count + fetch.untried.count < FetchQueue.sourcesMax
        {
            guard !fetch.tried.contains(source), !fetch.untried.contains(source) else { continue }
            fetch.untried.append(source)
        }
        if fetch.lacksSources {
            fetch.isWaiting = true
            if fetch.isNeeded { needed.append(root) } else { background.append(root) }
        }
        fetches[root] = fetch
    }

    /// The current source has sent this many bytes so far.
    mutating func progress(_ root: BlobRoot, receivedBytes: UInt64) {
        guard let fetch = fetches[root], fetch.source != nil else { return }
        fetches[root]?.receivedBytes = fetch.earlierBytes &+ receivedBytes
    }

    /// Abandons the current source, and requeues the fetch at the front.
    mutating func sourceFailed(_ root: BlobRoot, problem: String?) {
        guard var fetch = fetches[root], fetch.source != nil else { return }
        active.removeAll { $0 == root }
        fetch.source = nil
        fetch.isWaiting = true
        fetch.earlierBytes = fetch.receivedBytes
        if let problem { fetch.problem = problem }
        fetches[root] = fetch
        if fetch.isNeeded { needed.insert(root, at: 0) } else { background.insert(root, at: 0) }
    }

    /// Ends a fetch, whatever its state.
    @discardableResult
    mutating func remove(_ root: BlobRoot) -> Fetch? {
        guard let fetch = fetches.removeValue(forKey: root) else { return nil }
        if fetch.source != nil { active.removeAll { $0 == root } }
        if fetch.isWaiting {
            needed.removeAll { $0 == root }
            background.removeAll { $0 == root }
        }
        return fetch
    }

    /// Starts the next queued fetch if the limits allow, skipping sources not in `peers`.
    mutating func nextStep(peers: [NodeID]) -> Step? {
        guard let root = takeNext(), var fetch = fetches[root] else { return nil }
        defer { fetches[root] = fetch }
        fetch.isWaiting = false
        fetch.untried.removeAll { !peers.contains($0) }
        guard !fetch.untried.isEmpty else { return .exhausted(root) }
        let source = fetch.untried.removeFirst()
        fetch.source = source
        fetch.tried.append(source)
        active.append(root)
        return .transfer(root, from: source)
    }

    private mutating func takeNext() -> BlobRoot? {
        guard active.count < FetchQueue.activeMax else { return nil }
        if !needed.isEmpty { return needed.removeFirst() }
        let running = active.count { fetches[$0]?.isNeeded == false }
        guard !background.isEmpty, running < FetchQueue.backgroundMax else { return nil }
        return background.removeFirst()
    }
}

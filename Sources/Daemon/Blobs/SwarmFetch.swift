import FileTrees
import Cluster
import Model
import NodeIO
import Synchronization

/// Fetches a tree's data from a node that stores it (the holder) and from other nodes that fetch it
/// (neighbours), as `BlobPicker` decides.
///
/// Only a failure of the holder ends the fetch. A neighbour that fails is not asked again.
final class SwarmFetch: Sendable {
    /// Receives, verifies and stores blobs from one peer, and reports each.
    typealias Receive =
        @Sendable ([BlobDigest], BlobPeer, (BlobDigest) -> Void) async throws -> Void
    /// Finds a member's address.
    typealias Resolve = @Sendable (NodeID) async -> BlobPeer?

    private let source: PeerBlobs
    private let resolve: Resolve
    private let receive: Receive
    private let picker = Mutex(BlobPicker())
    /// A Swift `Task` for each peer that also fetches the tree; they are unstructured, so that the
    /// fetch never waits for a connection to a dead machine.
    private let neighbours = Mutex<[NodeID: Task<Void, Never>]>([:])
    /// How far this node has read the source node's list of sent blobs; `nil` if the source's
    /// version keeps no such list.
    private let cursor = Mutex<UInt32?>(0)

    /// The target time to fetch a batch of blobs: far above a round trip, far below a whole fetch.
    private static let turnTime: Duration = .milliseconds(500)
    /// The range of the exponential backoff for polling a source that has nothing to send.
    private static let pauses = Duration.milliseconds(10)...Duration.milliseconds(160)

    init(from source: PeerBlobs, resolve: @escaping Resolve, receive: @escaping Receive) {
        (self.source, self.resolve, self.receive) = (source, resolve, receive)
    }

    /// Fetches the blobs and returns when all are stored.
    func get(_ blobs: [BlobDigest]) async throws {
        picker.withLock { $0.want(blobs.shuffled()) }
        try await meetNeighbours()
        try await withThrowingDiscardingTaskGroup { group in
            group.addTask { try await self.followHolder() }
            // Until other nodes fetch the tree too, use a second connection to its source.
            group.addTask { [self] in
                var count = 1
                while !picker.withLock({ $0.hasNeighbours }), try await takeFromHolder(&count) {}
            }
        }
    }

    /// Cancels the transfers from peers that are also fetching the tree.
    func end() {
        for task in neighbours.withLock({ Array($0.values) }) { task.cancel() }
    }

    private func followHolder() async throws {
        var (count, pause) = (1, Self.pauses.lowerBound)
        while true {
            if try await takeFromHolder(&count) {
                pause = Self.pauses.lowerBound
            } else {
                let end = NodeDriver.now + pause
                pause = min(pause * 2, Self.turnTime)
                while NodeDriver.now < end, !isDone {
                    try await Task.sleep(for: Self.pauses.lowerBound)
                }
            }
            if isDone { return }
            try await meetNeighbours()
        }
    }

    private var isDone: Bool { picker.withLock { $0.isDone } }

    /// Fetches one batch from the tree's source node; `false` if there was nothing to request.
    private func takeFromHolder(_ count: inout Int) async throws -> Bool {
        let blobs = picker.withLock { $0.pickForHolder(atMost: count, at: NodeDriver.now) }
        guard !blobs.isEmpty else { return false }
        let time = try await take(blobs, from: source.holder, &count)
        picker.withLock { $0.holderTook(time, for: blobs.count) }
        return true
    }

    private func meetNeighbours() async throws {
        guard let since = cursor.withLock({ $0 }) else { return }
        let news = try await source.news(from: source.holder, since: since)
        cursor.withLock { $0 = news?.cursor }
        guard let news else { return }
        picker.withLock { $0.holderSent(news.keys) }
        neighbours.withLock { tasks in
            for node in news.neighbours
            where tasks[node] == nil && tasks.count < TreeNews.neighboursMax {
                picker.withLock { $0.meet(node, at: NodeDriver.now) }
                tasks[node] = Task {
                    if let peer = await resolve(node) { try? await follow(peer) }
                    picker.withLock { $0.drop(node) }
                }
            }
        }
    }

    private func follow(_ peer: BlobPeer) async throws {
        var (count, pause, news) = (1, Self.pauses.lowerBound, TreeNews())
        while !Task.isCancelled {
            if !news.isWhole {
                guard let latest = try await source.news(from: peer, since: news.cursor) else {
                    return
                }
                news = latest
            }
            let blobs = picker.withLock {
                $0.pick(for: peer.node, news, atMost: count, at: NodeDriver.now)
            }
            if blobs.isEmpty {
                try await Task.sleep(for: pause)
                pause = min(pause * 2, Self.pauses.upperBound)
            } else {
                try await take(blobs, from: peer, &count)
                pause = Self.pauses.lowerBound
            }
        }
    }

    /// Fetches one batch, returns its duration, and adapts `count`, the next batch's size.
    @discardableResult
    private func take(_ blobs: [BlobDigest], from peer: BlobPeer, _ count: inout Int) async throws
        -> Duration
    {
        let start = NodeDriver.now
        try await receive(blobs, peer) { blob in
            picker.withLock {
                $0.arrived(blob, from: peer == source.holder ? nil : peer.node, at: NodeDriver.now)
            }
        }
        let time = NodeDriver.now - start
        let fitting = Int(Self.turnTime * blobs.count / max(time, .milliseconds(1)))
        count = max(1, min(fitting, 2 * blobs.count, BlobConnection.requestsAheadMax))
        return time
    }
}

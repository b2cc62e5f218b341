import Cluster
import Model
import Runner
import Synchronization

/// Reads blobs of trees that other nodes store, and remembers those nodes for a short time.
final class TreeRelay: Sendable {
    /// Asks the cluster which other nodes store a tree.
    typealias Locate = @Sendable (_ tree: BlobDigest) async throws -> [BlobPeer]
    /// Reads one blob from one node.
    typealias Read =
        @Sendable (_ blob: BlobDigest, _ tree: BlobDigest, BlobPeer) async throws(BlobError) ->
        [UInt8]

    let locate: Locate
    private let read: Read
    /// The node that last served each tree, and when.
    private let sources = Mutex<[BlobDigest: (peer: BlobPeer, used: Instant)]>([:])

    /// The nodes that recently served a tree from a kept folder, oldest first; a search of the blob
    /// stores would not find them.
    private let lenders = Mutex<[(tree: BlobDigest, peer: BlobPeer)]>([])

    /// How many trees' sources are remembered.
    static let treesMax = 2_048
    /// How long a peer is remembered as a tree's source after it served a blob.
    private static let lifetime: Duration = .seconds(30)
    /// How often one read may search for a node with the tree; a search finds only the first node
    /// that replies.
    private static let searchesMax = 3

    init(locate: @escaping Locate, read: @escaping Read) {
        self.locate = locate
        self.read = read
    }

    /// Records that a peer serves a tree from a kept folder.
    func noteLender(_ peer: BlobPeer, of tree: BlobDigest) {
        lenders.withLock { $0 = $0.suffix(Self.treesMax - 1) + [(tree, peer)] }
        remember(peer, for: tree)
    }

    /// Whether another reachable node stores the tree.
    func hasHolder(of tree: BlobDigest) async throws -> Bool { try await !locate(tree).isEmpty }

    /// Reads a blob from the first node that stores the tree and can send it.
    ///
    /// - Throws: `Refusal`, with `notFound` unless another try may succeed.
    func blob(_ digest: BlobDigest, of tree: BlobDigest) async throws -> [UInt8] {
        var failures: [NodeID: BlobError] = [:]
        var holders = source(of: tree).map { [$0] } ?? []
        for search in 0...Self.searchesMax {
            if search > 0 {
                holders = try await locate(tree)
                holders += lenders.withLock { $0.filter { $0.tree == tree }.suffix(1).map(\.peer) }
                if holders.isEmpty { holders = try await locate(tree.damagedName) }
                guard !holders.isEmpty else { throw Self.lost(tree) }
            }
            for peer in holders where failures[peer.node] == nil {
                do {
                    let bytes = try await read(digest, tree, peer)
                    remember(peer, for: tree)
                    return bytes
                } catch {
                    failures[peer.node] = error
                    sources.withLock { $0[tree] = nil }
                }
            }
        }
        guard let failure = failures.values.first(where: { $0.code != .notFound }) else {
            throw Refusal(.notFound, "tree \(tree.short) has no blob \(digest.short)")
        }
        throw Refusal(
            .unavailable, "could not read the files from the node that has them: \(failure)")
    }

    private static func lost(_ tree: BlobDigest) -> Refusal {
        Refusal(
            .notFound,
            "no reachable node has these files (tree \(tree.short)): they were lost with their "
                + "nodes, damaged on a disk, or removed to free disk space; start the nodes that are down, or run "
                + "the task again")
    }

    private func source(of tree: BlobDigest) -> BlobPeer? {
        guard let known = sources.withLock({ $0[tree] }),
            NodeDriver.now - known.used < Self.lifetime
        else { return nil }
        return known.peer
    }

    private func remember(_ peer: BlobPeer, for tree: BlobDigest) {
        sources.withLock { sources in
            sources[tree] = (peer, NodeDriver.now)
            guard sources.count > Self.treesMax,
                let oldest = sources.min(by: { $0.value.used < $1.value.used })
            else { return }
            sources[oldest.key] = nil
        }
    }
}

extension TreeRelay {
    /// Makes a relay that locates trees through the core, and reads over the blob connections.
    convenience init(driver: NodeDriver) {
        self.init(
            locate: { tree in
                guard
                    case .treeHolders(let holders) = try await driver.ask(
                        .locateTree(tree), audit: nil)
                else { throw Refusal(.unavailable, "the search for the files failed; try again") }
                return holders
            },
            read: { (blob, tree, peer) throws(BlobError) in
                try await driver.blobs.read(blob, of: tree, from: peer)
            })
    }
}

import Cluster
import FileTrees
import Model
import Runner

/// Reads trees wherever they are stored: on this node, or on another.
struct ClusterTrees: Sendable {
    private let driver: NodeDriver
    private let relay: TreeRelay

    /// The most blobs that are held to show one entry; three or four are usual.
    private static let entryBlobsMax = 32

    init(_ driver: NodeDriver) {
        (self.driver, relay) = (driver, TreeRelay(driver: driver))
    }

    /// One blob of a tree, from this node's store or from a node that has it.
    func blob(_ digest: BlobDigest, of tree: BlobDigest) async throws -> [UInt8] {
        if await driver.blobs.store.has(tree: tree) {
            do throws(BlobError) {
                return try await driver.blobs.store.get(digest, of: tree)
            } catch {
                // A tree that is still here is whole, so no other node has more of it.
                if await driver.blobs.store.has(tree: tree), error.code != .corrupt {
                    throw Refusal(error)
                }
            }
        }
        return try await relay.blob(digest, of: tree)
    }

    /// A member's entry as text, from only the blobs that lead to it; `nil` if they cannot be read.
    func entry(_ index: UInt32, in tree: BlobDigest) async -> String? {
        let source = FetchedBlobs()
        while true {
            if let bytes = try? ArrayEntryReader().entry(index, in: tree, from: source) {
                return String(decoding: bytes, as: UTF8.self)
            }
            guard source.blobs.count < Self.entryBlobsMax, let digest = source.missing.take(),
                let bytes = try? await blob(digest, of: tree)
            else { return nil }
            source.blobs[digest] = bytes
        }
    }

    /// Whether no reachable node stores a tree; `nil` when the cluster could not be asked.
    func isLost(_ tree: BlobDigest) async -> Bool? {
        if await driver.blobs.store.has(tree: tree) { return false }
        return try? await !relay.hasHolder(of: tree)
    }

    /// Stores a tree on this node, as an upload would; returns `false` if no reachable node has it.
    func fetch(_ tree: BlobDigest) async throws -> Bool {
        if await driver.blobs.store.has(tree: tree) { return true }
        var failure: Refusal?
        for holder in try await relay.locate(tree) {
            switch await driver.blobs.fetch(.tree(tree), from: holder, progress: { _ in }) {
            case .complete: return true
            case .missing: continue
            case .peerFailed(let cause):
                failure = Refusal(
                    .unavailable, "could not fetch the task's inputs (\(cause)); try again")
            case .storeFailed(let cause):
                throw Refusal(
                    .storage, "could not store the task's inputs (\(cause)); use another node")
            }
        }
        if let failure { throw failure }
        return false
    }
}

/// The blobs of a tree that were read so far; it notes the first one that a reader misses.
private final class FetchedBlobs: BlobSource {
    struct Missing: Error {}

    var blobs: [BlobDigest: [UInt8]] = [:]
    var missing: BlobDigest?

    func blob(_ digest: BlobDigest) throws -> [UInt8] {
        if let bytes = blobs[digest] { return bytes }
        missing = missing ?? digest
        throw Missing()
    }
}

extension Refusal {
    init(_ error: BlobError) {
        let code: Code =
            switch error.code {
            case .notFound: .notFound
            case .incomplete: .conflict
            case .noSpace, .failed: .storage
            case .busy: .overloaded
            case .unreachable, .timedOut: .unavailable
            default: .invalid
            }
        self.init(code, error.description)
    }
}

import Cluster
import FileTrees
import Model
import Runner

/// Gets the missing blobs of a file tree from other nodes, and commits it.
///
/// It walks the manifest level by level: root, pages, data. After a failure, received blobs stay
/// staged, so the next fetch skips them.
struct TreeDownload {
    private let tree: BlobDigest
    private let source: PeerBlobs
    private let store: BlobStore
    private let writer: TreeWriter
    private let tracker: SwarmTracker

    /// How many manifest pages are checked for missing data blobs at a time.
    private static let pagesAtOnceMax = 32
    /// How many missing blobs are gathered before they are fetched.
    private static let batchCount = 4_096
    /// With fewer blobs than this, fetching all from one node is faster than finding other peers.
    private static let sharedCountMin = 3

    init(
        _ tree: BlobDigest, from source: PeerBlobs, into store: BlobStore,
        for purpose: TreeWriter.Purpose, _ tracker: SwarmTracker
    ) {
        self.tracker = tracker
        self.tree = tree
        self.source = source
        self.store = store
        writer = store.writer(for: purpose) { source.noteWork() }
    }

    func run(resolve: @escaping SwarmFetch.Resolve) async throws {
        let swarm = SwarmFetch(from: source, resolve: resolve) {
            try await receive($0, from: $1, arrived: $2)
        }
        defer { swarm.end() }
        try await receive(missing(of: [tree]))
        let manifest = try await store.perform { [writer, tree] () throws(BlobError) in
            try writer.manifest(tree)
        }
        var data: Set<BlobDigest> = []
        for start in stride(from: 0, to: manifest.pages.count, by: TreeDownload.pagesAtOnceMax) {
            let pages = Array(manifest.pages[start...].prefix(TreeDownload.pagesAtOnceMax))
            try await receive(missing(of: pages))
            data.formUnion(try await missingData(inPages: pages))
            guard data.count >= Self.batchCount || start + pages.count == manifest.pages.count
            else { continue }
            if data.count < Self.sharedCountMin {
                try await receive(Array(data))
            } else {
                tracker.join(tree)
                try await swarm.get(Array(data))
            }
            data = []
        }
        try await store.commit(manifest.tree, of: writer)
    }

    private func missing(of blobs: [BlobDigest]) async throws(BlobError) -> [BlobDigest] {
        try await store.perform { [writer] () throws(BlobError) in
            var missing: [BlobDigest] = []
            for blob in blobs where try !writer.contains(blob) { missing.append(blob) }
            return missing
        }
    }

    private func missingData(inPages pages: [BlobDigest]) async throws(BlobError) -> [BlobDigest] {
        try await store.perform { [writer] () throws(BlobError) in
            var missing: [BlobDigest] = []
            for page in pages {
                missing += try writer.missingBlobs(inPage: page)
            }
            return missing
        }
    }

    private func receive(
        _ blobs: [BlobDigest], from peer: BlobPeer? = nil, arrived: (BlobDigest) -> Void = { _ in }
    ) async throws {
        try await source.receive(blobs, at: peer) { [writer] digest, sizeBytes, pieces in
            try Task.checkCancellation()
            guard sizeBytes <= UInt64(TreeLimits.blobSizeBytesMax) else {
                throw PeerBlobs.wrongBytes(of: digest)
            }
            let blob = try await store.perform { () throws(BlobError) in
                try writer.begin(digest, sizeBytes: sizeBytes)
            }
            while let piece = try await pieces() {
                try await store.perform { () throws(BlobError) in try blob.append(piece) }
            }
            try await store.perform { () throws(BlobError) in try blob.finish() }
            tracker.note(digest, of: tree)
            arrived(digest)
        }
    }
}

import FileTrees
import Model
import Runner

/// Gets the missing blobs of a file tree from a peer, and commits it.
///
/// It goes down the manifest level by level: root, pages, data. Blobs that have arrived stay staged
/// when it fails, so the next fetch begins behind them.
struct TreeDownload {
    private let tree: BlobDigest
    private let source: PeerBlobs
    private let store: BlobStore
    private let writer: TreeWriter

    /// How many pages are searched for missing data at a time.
    private static let pagesAtOnceMax = 32
    /// From this many blobs on, a second connection receives while the first one hashes and writes.
    private static let splitCountMin = 16

    init(
        _ tree: BlobDigest, from source: PeerBlobs, into store: BlobStore,
        for purpose: TreeWriter.Purpose
    ) {
        self.tree = tree
        self.source = source
        self.store = store
        writer = store.writer(for: purpose)
    }

    func run() async throws {
        try await download(missing(of: [tree]))
        let manifest = try await store.perform { [writer, tree] () throws(BlobError) in
            try writer.manifest(tree)
        }
        for start in stride(from: 0, to: manifest.pages.count, by: TreeDownload.pagesAtOnceMax) {
            let pages = Array(manifest.pages[start...].prefix(TreeDownload.pagesAtOnceMax))
            try await download(missing(of: pages))
            try await download(missingData(inPages: pages))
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
            var seen: Set<BlobDigest> = []
            var missing: [BlobDigest] = []
            for page in pages {
                missing += try writer.missingBlobs(inPage: page).filter { seen.insert($0).inserted }
            }
            return missing
        }
    }

    private func download(_ blobs: [BlobDigest]) async throws {
        guard blobs.count >= Self.splitCountMin else { return try await receive(blobs) }
        try await withThrowingDiscardingTaskGroup { group in
            for half in [blobs[..<(blobs.count / 2)], blobs[(blobs.count / 2)...]] {
                group.addTask { try await receive(Array(half)) }
            }
        }
    }

    private func receive(_ blobs: [BlobDigest]) async throws {
        try await source.receive(blobs) { [writer] digest, sizeBytes, pieces in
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
        }
    }
}

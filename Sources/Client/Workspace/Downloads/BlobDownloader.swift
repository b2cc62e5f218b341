import APIClient
import FileTrees
import Model

/// Downloads one tree's blobs from a node, reading ahead of the unpacker; not thread-safe.
final class BlobDownloader: BlobSource {
    /// The blobs that were prefetched in one batch for this tree and others.
    let prefetch: TreePrefetch?
    private let tree: BlobDigest
    private let feed: BlobFeed
    /// The most recent blob that could not be found on any node.
    private var missing: BlobDigest?

    init(
        _ api: BlobAPI, tree: BlobDigest, prefetch: TreePrefetch? = nil,
        isCanceled: @escaping () -> Bool = { false }
    ) {
        (self.tree, self.prefetch) = (tree, prefetch)
        feed = BlobFeed(api, isCanceled: isCanceled)
    }

    func expect(_ digests: [BlobDigest]) {
        feed.expect(digests.map { TreeBlob($0, of: tree) }.filter { prefetch?.has($0) != true })
    }

    func blob(_ digest: BlobDigest) throws -> [UInt8] {
        let blob = TreeBlob(digest, of: tree)
        do {
            return try prefetch?.take(blob) ?? feed.take(blob) ?? feed.fetch(blob)
        } catch let error as ServerError where error.code == .notFound {
            missing = digest
            throw error
        }
    }

    /// The lost blob that made the last read fail; `nil` if the whole tree is unreachable.
    func takeLostBlob() -> BlobDigest? {
        guard let lost = missing.take(), (try? feed.fetch(TreeBlob(tree, of: tree))) != nil else {
            return nil
        }
        feed.reset()
        return lost
    }
}

import APIClient
import FileTrees
import Model

/// Fetches several trees together in three round trips: manifest roots, manifest pages, and file
/// data.
///
/// Use it from one thread at a time; the methods block.
final class TreePrefetch: @unchecked Sendable {
    /// The cached manifest roots and pages, which a download reads several times.
    private var manifests: [BlobDigest: [UInt8]] = [:]
    private var sizeBytes = 0
    private var planned: Set<TreeBlob> = []
    private let data: BlobFeed

    /// The manifest cache's size, enough for a million entries; pages beyond it are not cached.
    private static let sizeBytesMax = 16 << 20

    /// Fetches the trees' manifests, reusing the pages that `earlier` has.
    ///
    /// An unavailable manifest causes an error only when its tree is read.
    init(
        _ trees: [BlobDigest], after earlier: TreePrefetch? = nil, _ api: BlobAPI,
        isCanceled: @escaping () -> Bool
    ) throws {
        data = BlobFeed(api, isCanceled: isCanceled)
        let feed = BlobFeed(api, isCanceled: isCanceled)
        try keep(trees.map { TreeBlob($0, of: $0) }, from: feed)
        let pages = trees.flatMap { tree in
            manifest(of: tree)?.pages.map { TreeBlob($0, of: tree) } ?? []
        }
        for page in pages where manifests[page.digest] == nil {
            manifests[page.digest] = earlier?.manifests[page.digest]
            sizeBytes += manifests[page.digest]?.count ?? 0
        }
        try keep(pages.filter { manifests[$0.digest] == nil }, from: feed)
    }

    /// Whether the root and all pages of a tree's manifest are cached.
    func hasManifest(of tree: BlobDigest) -> Bool {
        manifest(of: tree)?.pages.allSatisfy { manifests[$0] != nil } ?? false
    }

    /// Queues blobs for fetching, in the order in which they will be read.
    func plan(_ blobs: [BlobDigest], of tree: BlobDigest) {
        data.expect(blobs.map { TreeBlob($0, of: tree) }.filter { planned.insert($0).inserted })
    }

    /// Whether `take` is likely to return a blob.
    func has(_ blob: TreeBlob) -> Bool { manifests[blob.digest] != nil || planned.contains(blob) }

    func take(_ blob: TreeBlob) throws -> [UInt8]? {
        try manifests[blob.digest] ?? planned.remove(blob).flatMap(data.take)
    }

    private func manifest(of tree: BlobDigest) -> TreeManifest? {
        manifests[tree].flatMap { try? TreeManifest(rootBlob: $0) }
    }

    private func keep(_ blobs: [TreeBlob], from feed: BlobFeed) throws {
        var seen: Set<BlobDigest> = []
        let distinct = blobs.filter { seen.insert($0.digest).inserted }
        feed.expect(distinct)
        for blob in distinct where sizeBytes < Self.sizeBytesMax {
            manifests[blob.digest] = try feed.take(blob)
            sizeBytes += manifests[blob.digest]?.count ?? 0
        }
    }
}

/// A random sample of a tree's files, biased to large ones, to find a similar unpacked tree.
///
/// Trees that share most of their content share most of their samples (weighted bottom-k sampling).
package struct TreeSample: Sendable {
    /// Each sampled file's weight, by fingerprint.
    package private(set) var weights: [UInt64: UInt64] = [:]
    /// Whether some path of the tree has more than `pathSizeBytesUsual` bytes.
    package private(set) var hasLongPath = false

    /// The longest path that overlayfs can rename, minus room for a slash and a suffix.
    private static let pathSizeBytesUsual = 224
    private static let countMax = 64

    /// Samples a tree from its manifest pages, without reading file data.
    package init(of manifest: TreeManifest, from source: some BlobSource) throws {
        var best: [PageSummary.Candidate] = []
        try manifest.forEachSummary(from: source) { page in
            if page.longestPathSizeBytes > Self.pathSizeBytesUsual { hasLongPath = true }
            let bound = best.count < Self.countMax ? .infinity : best[Self.countMax - 1].rank
            guard let first = page.candidates.first, first.rank < bound else { return }
            best = Array(
                (best + page.candidates).sorted { $0.rank < $1.rank }.prefix(Self.countMax))
        }
        for candidate in best { weights[candidate.fingerprint] = candidate.weight }
    }
}

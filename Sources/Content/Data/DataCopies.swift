import Model

/// Tracks this node's copies of data sets: how much disk space they use, and which to evict when
/// space runs short.
struct DataCopies: Sendable {
    /// Maps each retained version's tree digest to its data set's name.
    private var names: [BlobDigest: String] = [:]
    /// When peers were last asked to keep each version, so that this node could evict its copy.
    private var offered: [BlobDigest: Instant] = [:]
    /// The versions whose second copy the peers declined when they were last asked.
    private(set) var refused: Set<BlobDigest> = []

    /// How many other nodes must promise to keep a version before this node drops its copy.
    static let keptCount = 2

    /// Sets the data set versions that the cluster retains.
    mutating func replace(with versions: [DataVersion]) {
        names = Dictionary(versions.map { ($0.tree.digest, $0.name) }) { first, _ in first }
        offered = offered.filter { names[$0.key] != nil }
        refused = refused.filter { names[$0] != nil }
    }

    /// Records whether the peers declined a second copy of a tree.
    mutating func setRefused(_ tree: BlobDigest, _ isRefused: Bool) {
        if isRefused, names[tree] != nil { refused.insert(tree) } else { refused.remove(tree) }
    }

    /// The disk space of the stored data sets.
    ///
    /// Only each data set's largest version is counted, since its versions share blobs.
    func diskBytes(in stored: TreeRetention) -> UInt64 {
        let sizes = names.map { ($0.value, stored[$0.key]?.diskBytes ?? 0) }
        return Dictionary(sizes, uniquingKeysWith: max).values.reduce(0, &+)
    }

    /// How many bytes of a tree this node probably has already, in another version of its data set.
    func sharedBytes(of tree: BlobDigest, in stored: TreeRetention) -> UInt64 {
        guard let name = names[tree] else { return 0 }
        return names.compactMap { $0.value == name ? stored[$0.key]?.diskBytes : nil }.max() ?? 0
    }

    /// Picks the least recently used data set version to evict.
    ///
    /// It skips versions that are still needed, and those that it has already picked since `time`.
    mutating func takeSpare(
        _ stored: TreeRetention, _ index: TreeIndex, notOfferedSince time: Instant, at now: Instant
    ) -> BlobDigest? {
        let spare = names.keys.compactMap { tree -> (WallTime, BlobDigest)? in
            guard stored[tree] != nil, let use = index[tree], !use.isNeeded,
                offered[tree].map({ $0 < time }) != false
            else { return nil }
            return (use.time, tree)
        }
        guard let (_, tree) = spare.min(by: <) else { return nil }
        offered[tree] = now
        return tree
    }
}

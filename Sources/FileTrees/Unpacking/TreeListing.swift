import Model

/// A file that lists a tree's entries, each with a fingerprint, so that two trees can be compared
/// without their blobs.
package struct TreeListing: Sendable {
    /// Whether some path has more than `pathSizeBytesUsual` bytes.
    package private(set) var hasLongPath = false
    /// A random sample of the files, biased to large ones: each one's weight by fingerprint.
    ///
    /// Trees that share most of their content share most of their samples (weighted bottom-k
    /// sampling).
    package private(set) var sample: [UInt64: UInt64] = [:]

    /// The longest path that overlayfs can rename, minus room for a slash and a suffix.
    private static let pathSizeBytesUsual = 224
    private static let sampleCount = 64

    /// Reads a tree's pages, and writes the list to `path` if one is given.
    package init(of manifest: TreeManifest, from source: some BlobSource, writingTo path: String?)
        throws
    {
        let file = path.map(StampWriter.init)
        var candidates: [(rank: Double, fingerprint: UInt64, weight: UInt64)] = []
        func keepBest() {
            candidates = Array(candidates.sorted { $0.rank < $1.rank }.prefix(Self.sampleCount))
        }
        var content = BlobHasher()
        try manifest.forEachEntry(from: source) { extent in
            content.update(extent.blob.bytes)
            [extent.offset, extent.length].withUnsafeBytes { content.update($0) }
        } entry: { entry in
            content.update(entry.path.bytes + [0] + entry.linkTarget)
            let halves = content.digest().bytes.withUnsafeBytes {
                $0.loadUnaligned(as: (UInt64, Int64).self)
            }
            content = BlobHasher()
            // Store the fingerprint in inode and ctime, the fields that identify a file's version.
            let status = FileStatus(
                kind: entry.kind, mode: entry.mode, sizeBytes: entry.sizeBytes,
                modifiedNanoseconds: entry.modifiedNanoseconds, changedNanoseconds: halves.1,
                inode: halves.0)
            file?.append(Stamp(path: entry.path, status: status))
            if entry.path.bytes.count > Self.pathSizeBytesUsual { hasLongPath = true }
            guard entry.kind == .file else { return }
            let fingerprint = halves.0 ^ UInt64(bitPattern: entry.modifiedNanoseconds)
            candidates.append(
                (Double(halves.0) / Double(status.weight), fingerprint, status.weight))
            if candidates.count >= 16 * Self.sampleCount { keepBest() }
        }
        try file?.commit()
        keepBest()
        for candidate in candidates { sample[candidate.fingerprint] = candidate.weight }
    }
}

/// The overlayfs layer that turns one unpacked tree into another.
package struct TreeDelta {
    /// The layer's entry count and size.
    package private(set) var size = TreeProgress()
    /// Whether the trees share enough to make reusing the old one worthwhile.
    package private(set) var isWorthwhile = false
    /// For each entry of the new tree in order, whether the layer has it.
    private(set) var isWritten: [Bool] = []
    /// The roots of the subtrees that only the old tree has, in order.
    private(set) var removed: [TreePath] = []

    /// Reuse needs the trees to share this much `weight`, and a quarter of the old tree.
    private static let sharedWeightMin: UInt64 = 1 << 20

    /// Compares two files that `TreeListing` wrote.
    package init(from oldListing: String, to newListing: String) {
        let (old, new) = (StampReader(path: oldListing), StampReader(path: newListing))
        var (oldWeight, sharedWeight): (UInt64, UInt64) = (0, 0)
        /// The new tree's folders above the current path.
        var above: [(path: TreePath, index: Int)] = []
        /// The last path that the new tree removes or has as a non-folder.
        ///
        /// It already hides the old tree's entries below it, so they need no whiteout.
        var hiding: TreePath?
        func writeFolders(above path: TreePath) {
            for folder in above where folder.path.contains(path) { isWritten[folder.index] = true }
        }
        func remove(_ stamp: Stamp) {
            oldWeight += stamp.status.weight
            guard hiding?.contains(stamp.path) != true else { return }
            hiding = stamp.path
            removed.append(stamp.path)
            writeFolders(above: stamp.path)
        }
        while let stamp = new.next() {
            let before = old.stamp(of: stamp.path, passing: remove)?.status
            oldWeight += before?.weight ?? 0
            while above.last?.path.contains(stamp.path) == false { above.removeLast() }
            isWritten.append(before != stamp.status)
            if before == stamp.status {
                sharedWeight += stamp.status.weight
            } else {
                size.sizeBytes += stamp.status.sizeBytes
                writeFolders(above: stamp.path)
            }
            if stamp.status.kind == .folder {
                above.append((stamp.path, isWritten.count - 1))
            } else {
                hiding = stamp.path
            }
        }
        while let stamp = old.next() { remove(stamp) }
        size.entryCount = UInt64(isWritten.count { $0 } + removed.count)
        isWorthwhile = sharedWeight >= max(Self.sharedWeightMin, oldWeight / 4)
    }
}

extension FileStatus {
    /// The cost of writing the entry: its size, plus 16 KiB for the time to create it.
    fileprivate var weight: UInt64 { sizeBytes + (16 << 10) }
}

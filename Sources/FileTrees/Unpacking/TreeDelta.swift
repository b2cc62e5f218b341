import Model

/// The overlayfs layer that turns one unpacked tree into another.
///
/// Only the manifest pages that differ are compared, along with the pages that list their entries'
/// parent folders.
package struct TreeDelta {
    /// The entry count and size of the overlay layer that holds the differences.
    package private(set) var size = TreeProgress()
    /// Whether the old and new trees share enough content to make reusing the old one worthwhile.
    package private(set) var isWorthwhile = false
    /// The new tree's manifest pages that hold the delta's entries; all pages were validated.
    private(set) var pages: [BlobDigest] = []
    /// For each tree entry in the manifest pages `pages`, in order, whether it is written to the
    /// overlay layer that holds the changes.
    private(set) var isWritten: [Bool] = []
    /// The roots of the subtrees that only the old tree has, in order.
    private(set) var removed: [TreePath] = []

    /// The minimum unpacking cost (`weight`) that reusing the old tree must save.
    ///
    /// The saving must also be at least a quarter of the old tree's cost.
    private static let sharedWeightMin: UInt64 = 1 << 20

    /// Computes the differences between an already unpacked tree and a new one.
    package init(from old: SavedManifest, to new: TreeManifest, in source: some BlobSource) throws {
        let (before, after) = (
            try PageRun.all(of: old.manifest, from: old), try PageRun.all(of: new, from: source)
        )
        let (oldRuns, newRuns) = (Set(before.map(\.pages)), Set(after.map(\.pages)))
        let changed =
            before.filter { !newRuns.contains($0.pages) }
            + after.filter { !oldRuns.contains($0.pages) }
        // Find the folders that contain the changed pages' entries but are listed on earlier pages:
        // these are the ancestors of each `PageRun`'s first entry.
        let folders = Set(
            changed.flatMap {
                sequence(first: $0.first.parent, next: \.parent).prefix { !$0.isRoot }
            })
        let compared = Set(changed.map(\.pages))
            .union(folders.compactMap { PageRun.holder(of: $0, among: after)?.pages })
        func pages(of runs: [PageRun]) -> [BlobDigest] {
            runs.lazy.map(\.pages).filter(compared.contains).flatMap { $0 }
        }
        self.pages = pages(of: after)
        let changedWeight = try compare(
            PageEntries(pages(of: before), from: old), PageEntries(self.pages, from: source))
        isWorthwhile =
            TreeProgress(new.tree).weight - changedWeight
            >= max(Self.sharedWeightMin, TreeProgress(old.manifest.tree).weight / 4)
    }

    /// Compares two trees and marks the entries to write; returns the cost of unpacking the changed
    /// entries.
    private mutating func compare(_ old: PageEntries, _ new: PageEntries) throws -> UInt64 {
        var changed = TreeProgress()
        /// The new tree's folders above the current path.
        var above: [(path: TreePath, index: Int)] = []
        /// The most recently visited path that is not a folder in the new tree: it is deleted, a
        /// file or a link.
        ///
        /// It already hides the old tree's entries below it, so they need no overlayfs whiteout.
        var hiding: TreePath?
        var before = try old.next()
        func writeFolders(above path: TreePath) {
            for folder in above where folder.path.contains(path) { isWritten[folder.index] = true }
        }
        func removeOld(upTo end: TreePath?) throws {
            while let path = before?.entry.path, end.map({ path < $0 }) ?? true {
                before = try old.next()
                guard hiding?.contains(path) != true else { continue }
                hiding = path
                removed.append(path)
                writeFolders(above: path)
            }
        }
        while let version = try new.next() {
            let entry = version.entry
            try removeOld(upTo: entry.path)
            while above.last?.path.contains(entry.path) == false { above.removeLast() }
            isWritten.append(before != version)
            if before != version {
                changed.entryCount += 1
                changed.sizeBytes += entry.sizeBytes
                writeFolders(above: entry.path)
            }
            if before?.entry.path == entry.path { before = try old.next() }
            if entry.kind == .folder {
                above.append((entry.path, isWritten.count - 1))
            } else {
                hiding = entry.path
            }
        }
        try removeOld(upTo: nil)
        size.sizeBytes = changed.sizeBytes
        size.entryCount = UInt64(isWritten.count { $0 } + removed.count)
        return changed.weight
    }
}

/// Consecutive manifest pages that are read together: the first starts with an entry, and each
/// later one starts in the middle of a file's extent list.
private struct PageRun {
    let first: TreePath
    var pages: ArraySlice<BlobDigest>

    /// Splits a manifest's pages into `PageRun`s, and validates the manifest.
    static func all(of manifest: TreeManifest, from source: some BlobSource) throws -> [PageRun] {
        var validator = ManifestValidator(
            sizeBytes: manifest.tree.sizeBytes, entryCount: manifest.tree.entryCount)
        var runs: [PageRun] = []
        var index = 0
        try manifest.forEachSummary(from: source) { page in
            try validator.check(page)
            if !page.continuesFile, let first = page.first {
                runs.append(PageRun(first: first.path, pages: manifest.pages[index...index]))
            } else if let start = runs.last?.pages.startIndex {
                runs[runs.count - 1].pages = manifest.pages[start...index]
            }
            index += 1
        }
        try validator.finish()
        return runs
    }

    /// The run of manifest pages that contains `path`, or would contain it in sort order.
    static func holder(of path: TreePath, among runs: [PageRun]) -> PageRun? {
        var (low, high) = (0, runs.count)
        while low < high {
            let middle = (low + high) / 2
            if path < runs[middle].first { high = middle } else { low = middle + 1 }
        }
        return low > 0 ? runs[low - 1] : nil
    }
}

/// Iterates over the entries in manifest pages, each with a summary of its extents for comparison.
private final class PageEntries {
    struct Version: Equatable {
        var entry: TreeEntry
        var firstExtent: Extent?
        var laterExtents: BlobDigest?
    }

    private let source: any BlobSource
    private let codec = BlobCodec()
    private var pages: ArraySlice<BlobDigest>
    private var records: ArraySlice<ManifestRecord> = []

    init(_ pages: [BlobDigest], from source: any BlobSource) {
        (self.pages, self.source) = (pages[...], source)
    }

    func next() throws -> Version? {
        guard case .entry(let entry) = try peek() else { return nil }
        records.removeFirst()
        var version = Version(entry: entry)
        var later: BlobHasher?
        while case .extent(let extent) = try peek() {
            records.removeFirst()
            version.entry.sizeBytes += UInt64(extent.length)
            if version.firstExtent == nil {
                version.firstExtent = extent
                continue
            }
            if later == nil { later = BlobHasher() }
            later?.update(extent.blob.bytes)
            [extent.offset, extent.length].withUnsafeBytes { later?.update($0) }
        }
        version.laterExtents = later?.digest()
        return version
    }

    private func peek() throws -> ManifestRecord? {
        if records.isEmpty, let page = pages.popFirst() {
            records = try ManifestPage.records(inBlob: source.verifiedBlob(page), codec: codec)[...]
        }
        return records.first
    }
}

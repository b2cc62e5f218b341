import Glibc
package import Model

/// Records which blobs hold each local file, so that unchanged files are not read again.
///
/// It is keyed by paths in the tree, so each set of sources needs its own cache. A missing, damaged
/// or unwritable cache only costs time.
package struct UploadCache: Sendable {
    let path: String
    /// The file in which a resumable upload builds the next cache; it survives an interruption.
    private(set) var draft: String?

    /// Uses the cache file at `path`, whose folder must exist.
    package init(path: String) {
        self.path = path
    }

    /// Merges in the stamps that an interrupted upload left; returns a cache for resumable uploads.
    package func resumed() -> UploadCache {
        var cache = self
        let draft = "\(path).draft"
        cache.draft = draft
        guard access(draft, F_OK) == 0 else { return cache }
        defer { unlink(draft) }
        let (new, old) = (StampReader(path: draft), StampReader(path: path))
        let merged = StampWriter(path: path)
        while let stamp = new.next() {
            _ = old.stamp(of: stamp.path)
            merged.append(stamp)
        }
        while let stamp = old.next() { merged.append(stamp) }
        try? merged.commit()
        return cache
    }

    /// Saves a snapshot of this cache as `other`; later transfers do not affect the snapshot.
    package func freeze(as other: UploadCache) {
        let temporary = "\(other.path)\(String(UInt64.random(in: 0 ... .max), radix: 36)).tmp"
        // A hard link suffices: writers replace the file, and never modify it.
        guard link(path, temporary) == 0 else { return }
        rename(temporary, other.path)
        unlink(temporary)
    }

    /// All blobs in the cache that are worth reusing.
    package func blobs() -> [BlobDigest] { ReusableBlobs(in: self).next(atLeast: .max) }
}

/// Lists the blobs of an upload cache that are worth reusing, each once.
///
/// A blob is omitted if less than a quarter of it is still in use, so that its files are repacked.
package final class ReusableBlobs {
    private let reader: StampReader
    private var unusedBytes: [UInt64: Int32] = [:]
    private var latest: BlobDigest?

    /// Starts at the cache's first file.
    package init(in cache: UploadCache) { reader = StampReader(path: cache.path) }

    /// The next batch of reusable blobs; it has fewer than `count` only at the end.
    package func next(atLeast count: Int) -> [BlobDigest] {
        var blobs: [BlobDigest] = []
        while blobs.count < count, let stamp = reader.next() {
            for extent in stamp.extents where extent.blob != latest {
                let before = unusedBytes[extent.blob.key].map(Int.init) ?? extent.blobSizeBytes
                let bound = extent.blobSizeBytes * 3 / 4
                guard before > bound else { continue }
                unusedBytes[extent.blob.key] = Int32(before - extent.length)
                guard before - extent.length <= bound else { continue }
                blobs.append(extent.blob)
                latest = extent.blob
            }
        }
        return blobs
    }
}

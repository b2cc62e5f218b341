import Glibc
package import Model

/// Records which blobs hold each local file, so that unchanged files are not read again.
///
/// It is keyed by paths in the tree, so each set of sources needs its own cache. A missing, damaged
/// or unwritable cache only costs time.
package struct UploadCache: Sendable {
    let path: String

    /// The most blobs that are reused; files in other blobs are read again.
    private static let blobCountMax = 262_144

    /// Uses the cache file at `path`, whose folder must exist.
    package init(path: String) {
        self.path = path
    }

    /// Snapshots this cache as `other`, which later uploads and downloads do not affect.
    package func freeze(as other: UploadCache) {
        let temporary = "\(other.path)\(String(UInt64.random(in: 0 ... .max), radix: 36)).tmp"
        // A hard link suffices: writers replace the file, and never modify it.
        guard link(path, temporary) == 0 else { return }
        rename(temporary, other.path)
        unlink(temporary)
    }

    /// The blobs that are worth reusing.
    ///
    /// A blob is left out if less than a quarter of it is still in use, so its files are repacked.
    package func blobs() -> [BlobDigest] {
        var unusedBytes: [BlobDigest: Int] = [:]
        var blobs: [BlobDigest] = []
        let reader = StampReader(path: path)
        while let stamp = reader.next() {
            for extent in stamp.extents
            where extent.blob != blobs.last && unusedBytes.count < Self.blobCountMax {
                let before = unusedBytes[extent.blob] ?? extent.blobSizeBytes
                let bound = extent.blobSizeBytes * 3 / 4
                guard before > bound else { continue }
                unusedBytes[extent.blob] = before - extent.length
                if before - extent.length <= bound { blobs.append(extent.blob) }
            }
        }
        return blobs
    }
}

import FileTrees
package import Model
import Synchronization

/// Blobs in memory.
package final class MemoryBlobs: BlobSink, BlobSource {
    private let blobs = Mutex<[BlobDigest: [UInt8]]>([:])

    /// Starts empty.
    package init() {}

    /// The digests of all blobs, sorted.
    package var digests: [BlobDigest] { blobs.withLock { $0.keys.sorted() } }

    /// A blob's stored bytes.
    package subscript(digest: BlobDigest) -> [UInt8]? {
        get { blobs.withLock { $0[digest] } }
        set { blobs.withLock { $0[digest] = newValue } }
    }

    /// Stores a blob.
    package func put(_ bytes: [UInt8], as digest: BlobDigest) {
        self[digest] = bytes
    }

    /// Returns a blob, or throws if it is missing.
    package func blob(_ digest: BlobDigest) throws -> [UInt8] {
        guard let bytes = self[digest] else {
            throw FileTreeError(.notFound, "blob \(digest.short) is missing")
        }
        return bytes
    }
}

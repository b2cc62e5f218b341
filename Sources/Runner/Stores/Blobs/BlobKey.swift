import FileTrees
import Model

/// The first 64 bits of a digest, as the key in tables that protect blobs from removal.
///
/// The tables have an entry for each blob, and a whole digest takes ten times the memory. A
/// collision only keeps a blob for longer than needed.
struct BlobKey: Hashable, Sendable {
    private let value: UInt64

    init(_ digest: BlobDigest) {
        value = digest.key
    }
}

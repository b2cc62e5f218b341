import FileTrees
import Model

/// The blobs of a tree that were read so far; it notes the first one that a reader misses.
private final class FetchedBlobs: BlobSource {
    struct Missing: Error {}

    var blobs: [BlobDigest: [UInt8]] = [:]
    var missing: BlobDigest?

    func blob(_ digest: BlobDigest) throws -> [UInt8] {
        if let bytes = blobs[digest] { return bytes }
        missing = missing ?? digest
        throw Missing()
    }
}

extension APIServer {
    /// The most blobs that are held to show one entry; three or four are usual.
    private static let entryBlobsMax = 32

    /// A member's entry as text, from only the blobs that lead to it; `nil` if they cannot be read.
    func entry(_ index: UInt32, in tree: BlobDigest) async -> String? {
        let source = FetchedBlobs()
        while true {
            if let bytes = try? ArrayEntryReader().entry(index, in: tree, from: source) {
                return String(decoding: bytes, as: UTF8.self)
            }
            guard source.blobs.count < APIServer.entryBlobsMax, let digest = source.missing.take(),
                let bytes = try? await blob(digest, of: tree)
            else { return nil }
            source.blobs[digest] = bytes
        }
    }
}

package import Model

/// Takes the blobs of a tree that is being packed.
package protocol BlobSink: Sendable {
    /// Stores a blob, which the sink may already have; a tree's root blob is stored last.
    ///
    /// Calls never overlap, and are not made on the packer's thread.
    func put(_ bytes: [UInt8], as digest: BlobDigest) throws
}

/// Supplies the blobs of a tree that is being read.
package protocol BlobSource {
    /// Whether blobs may be used without checking their digests; `false` by default.
    var isTrusted: Bool { get }

    /// The summaries of manifest pages that were read before; `nil` by default.
    var pageCache: PageCache? { get }

    /// Announces the blobs that will be requested next, so that the source can prefetch.
    ///
    /// The requests follow this list exactly, unless a local file changes during a merge or the
    /// reader stops early.
    func expect(_ digests: [BlobDigest])

    /// Returns a blob's stored bytes.
    func blob(_ digest: BlobDigest) throws -> [UInt8]
}

extension BlobSource {
    /// `false` by default, so that each blob is verified against its digest.
    package var isTrusted: Bool { false }

    /// By default there is no cache, so every manifest page is read.
    package var pageCache: PageCache? { nil }

    /// Prefetches nothing.
    package func expect(_ digests: [BlobDigest]) {}

    func verifiedBlob(_ digest: BlobDigest) throws -> [UInt8] {
        let bytes = try blob(digest)
        guard isTrusted || BlobDigest(hashing: bytes) == digest else {
            throw FileTreeError.damaged("blob \(digest.short) does not match its digest")
        }
        return bytes
    }
}

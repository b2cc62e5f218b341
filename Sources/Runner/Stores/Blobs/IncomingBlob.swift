import FileTrees
import Glibc
import Model

/// One blob of a file tree that is being written, piece by piece.
///
/// Its file is removed unless it is finished. One caller at a time; the methods block.
package final class IncomingBlob: @unchecked Sendable {
    private let digest: BlobDigest
    private let store: BlobStore
    private let path: String
    private let descriptor: Descriptor
    /// Verifies the received bytes; `nil` if the writer has just computed the digest itself.
    private var hasher: BlobHasher?
    private var checksum = Checksum()

    init(_ digest: BlobDigest, in store: BlobStore, verifies: Bool) throws(BlobError) {
        try store.prepareForWriting()
        let path = "\(store.trees.staged.path)/part-\(UInt64.random(in: 0 ... .max))"
        descriptor = try Files.create(path)
        self.path = path
        self.digest = digest
        self.store = store
        hasher = verifies ? BlobHasher() : nil
    }

    deinit { unlink(path) }

    /// Writes the next piece.
    package func append(_ bytes: [UInt8]) throws(BlobError) {
        hasher?.update(bytes)
        if hasher != nil { checksum.update(bytes[...]) }
        try descriptor.write(bytes, as: path)
    }

    /// Stages the blob for a commit.
    ///
    /// - Throws: `.corrupt` when the bytes do not match the digest.
    package func finish() throws(BlobError) {
        if let actual = hasher?.digest(), actual != digest {
            throw BlobError(.corrupt, "the received bytes do not match digest \(digest)")
        }
        if hasher != nil { store.trees.note(checksum, of: digest) }
        // Start write-back without waiting, so that the commit's fsync has little to do. Dirty
        // pages stay cached despite `DONTNEED`.
        posix_fadvise(descriptor.number, 0, 0, POSIX_FADV_DONTNEED)
        try store.trees.stage(path, as: digest, at: store.clock())
    }
}

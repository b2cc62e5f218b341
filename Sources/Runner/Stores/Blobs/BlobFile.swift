import Glibc
import Model

/// A blob that is open for reading; it stays readable when the blob is removed.
package final class BlobFile: Sendable {
    /// The blob's length.
    package let sizeBytes: UInt64
    private let descriptor: Descriptor
    private let path: String

    init(_ digest: BlobDigest, in directory: BlobDirectory) throws(BlobError) {
        descriptor = try directory.open(digest)
        path = directory.path(of: digest)
        guard let status = descriptor.rawStatus else { throw .system("read", path) }
        sizeBytes = UInt64(status.st_size)
    }

    /// Reads `count` bytes, or fewer at the blob's end; blocks the thread.
    ///
    /// - Throws: `.corrupt` when the disk cannot read them.
    package func read(from offset: UInt64, count: Int) throws(BlobError) -> [UInt8] {
        guard offset < sizeBytes else { return [] }
        let wanted = Int(min(UInt64(count), sizeBytes - offset))
        if let bytes = descriptor.read(count: wanted, at: Int(offset)) { return bytes }
        let failure = errno
        let error = BlobError.system("read", path, errno: failure)
        throw failure == EIO ? BlobError(.corrupt, error.description) : error
    }

    /// Waits until the content is on disk.
    func sync() throws(BlobError) {
        guard fdatasync(descriptor.number) == 0 else { throw .system("write", path) }
    }
}

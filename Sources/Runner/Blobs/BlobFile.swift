import Glibc
import Model

/// A blob that is open for reading; it stays readable when the blob is removed.
package final class BlobFile: Sendable {
    /// The blob's length.
    package let sizeBytes: UInt64
    private let descriptor: Int32
    private let path: String

    init(_ digest: BlobDigest, in directory: BlobDirectory) throws(BlobError) {
        let descriptor = try directory.open(digest)
        var status = stat()
        guard fstat(descriptor, &status) == 0 else {
            let error = BlobError.system("read", directory.path(of: digest))
            close(descriptor)
            throw error
        }
        self.descriptor = descriptor
        path = directory.path(of: digest)
        sizeBytes = UInt64(status.st_size)
    }

    deinit { close(descriptor) }

    /// Reads `count` bytes, or fewer at the blob's end; blocks.
    ///
    /// - Throws: `.corrupt` when the disk cannot read them.
    package func read(from offset: UInt64, count: Int) throws(BlobError) -> [UInt8] {
        guard offset < sizeBytes else { return [] }
        let wanted = Int(min(UInt64(count), sizeBytes - offset))
        var failure: Int32 = 0
        let bytes = [UInt8](unsafeUninitializedCapacity: wanted) { buffer, filled in
            filled = 0
            while filled < wanted, let base = buffer.baseAddress {
                let got = pread(
                    descriptor, base + filled, wanted - filled, off_t(offset) + off_t(filled))
                if got < 0, errno == EINTR { continue }
                if got < 0 { failure = errno }
                guard got > 0 else { break }
                filled += got
            }
        }
        guard failure != 0 else { return bytes }
        let error = BlobError.system("read", path, errno: failure)
        throw failure == EIO ? BlobError(.corrupt, error.description) : error
    }

    /// Waits until the content is on disk.
    func sync() throws(BlobError) {
        guard fdatasync(descriptor) == 0 else { throw .system("write", path) }
    }
}

import FileTrees
import Glibc
import Model

/// A folder of blobs, each in a file that is named by its digest.
struct BlobDirectory: Sendable {
    let path: String

    /// The unit in which file systems usually allocate space.
    private static let blockSizeBytes: UInt64 = 4_096

    /// A blob's size rounded up to whole disk blocks.
    static func diskBytes(for sizeBytes: UInt64) -> UInt64 {
        max(1, (sizeBytes + blockSizeBytes - 1) / blockSizeBytes) * blockSizeBytes
    }

    func path(of digest: ImageDigest) -> String { "\(path)/\(digest.hex)" }

    /// The size of a blob; `nil` when it is not here.
    func sizeBytes(of digest: ImageDigest) -> UInt64? {
        guard let status = Files.status(path(of: digest)) else { return nil }
        return status.isFile ? UInt64(status.st_size) : nil
    }

    /// The disk space of a blob; `nil` when it is not here.
    func diskBytes(of digest: ImageDigest) -> UInt64? {
        sizeBytes(of: digest).map(BlobDirectory.diskBytes)
    }

    /// Whether a blob is here in its full length.
    func has(_ blob: BlobDescriptor) -> Bool { sizeBytes(of: blob.digest) == blob.sizeBytes }

    /// Opens a blob for reading.
    func open(_ digest: ImageDigest) throws(ImageError) -> Descriptor {
        guard let descriptor = Descriptor(path: path(of: digest), O_NOFOLLOW) else {
            guard errno == ENOENT else { throw .system("open", path(of: digest)) }
            throw ImageError(.notFound, "blob \(digest) is not on this node")
        }
        return descriptor
    }

    /// Reads and verifies a small blob.
    ///
    /// - Throws: `.corrupt` when it does not match its digest; it is then removed.
    func verified(_ digest: ImageDigest, sizeBytesMax: Int) throws(ImageError) -> [UInt8] {
        let bytes = try BlobFile(digest, in: self).read(from: 0, count: sizeBytesMax + 1)
        guard ImageDigest(hashing: bytes) == digest else { throw removeDamaged(digest) }
        return bytes
    }

    /// Verifies a blob of any size.
    ///
    /// - Throws: `.corrupt` when it does not match its digest; it is then removed.
    func verify(
        _ digest: ImageDigest, until deadline: ContinuousClock.Instant
    ) throws(ImageError) {
        let stream = ByteStream(
            file: try open(digest), subject: "blob \(digest)", until: deadline)
        guard try stream.finish(sizeBytesMax: .max) == digest else { throw removeDamaged(digest) }
    }

    /// Removes a damaged blob, and returns the error to throw.
    func removeDamaged(_ digest: ImageDigest) -> ImageError {
        unlink(path(of: digest))
        return .damaged(digest)
    }

    /// Renames a synced file into the store, replacing any blob with the same digest.
    func adopt(_ file: String, as digest: ImageDigest) throws(ImageError) {
        guard rename(file, path(of: digest)) == 0 else { throw .system("rename", file) }
    }

    /// Fsyncs the directory, making the blobs' names durable.
    func sync() throws(ImageError) { try Files.flush(path) }

    /// All blobs that are here.
    var all: [ImageDigest] { Files.names(in: path).compactMap { ImageDigest(hex: $0) } }

    /// Streams the names in the folder; a missing folder has none.
    ///
    /// - Throws: When the folder cannot be listed completely.
    func forEachName(_ body: (String) -> Void) throws(ImageError) {
        let code = Files.forEachEntry(in: path) { name, _ in body(name) }
        guard code == 0 || code == ENOENT else { throw .system("list", path, errno: code) }
    }

    /// Streams the blobs' digests, without loading the whole list.
    func forEachBlob(_ body: (ImageDigest) -> Void) throws(ImageError) {
        try forEachName { name in
            if let digest = ImageDigest(hex: name) { body(digest) }
        }
    }
}

extension ImageError {
    /// A blob did not match its digest, and was removed.
    static func damaged(_ digest: ImageDigest) -> ImageError {
        ImageError(
            .corrupt,
            "blob \(digest) was damaged on this node's disk; it was removed and must be fetched "
                + "again"
        )
    }
}

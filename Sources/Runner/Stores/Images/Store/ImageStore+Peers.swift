import FileTrees
import Foundation
import Glibc
package import Model

/// Transferring images between nodes.
extension ImageStore {
    // MARK: Sending

    /// Verifies a stored blob, after a peer reported a digest mismatch.
    ///
    /// - Throws: `.corrupt` when it was damaged on disk and is removed now.
    package func verify(_ blob: ImageDigest) async throws(ImageError) {
        try await perform(on: intake) { [self] () throws(ImageError) in
            try blobs.images.verify(blob, until: deadline)
        }
    }

    // MARK: Receiving

    /// Stores a manifest from a peer, so that the image's blobs can be received.
    ///
    /// - Throws: `.corrupt` on a digest mismatch, `.notAnImage` or `.tooLarge` for an invalid or
    ///   oversized image; nothing is left behind.
    package func receive(manifest bytes: [UInt8], of image: ImageDigest) async throws(ImageError) {
        try await perform(on: light) { [self] () throws(ImageError) in
            guard bytes.count <= limits.manifestSizeBytesMax, ImageDigest(of: bytes) == image else {
                throw ImageError(.corrupt, "the received manifest does not match digest \(image)")
            }
            let parts = ImageParts(manifest: bytes)
            _ = try withWork { (work) throws(ImageError) in
                try commit(parts, as: nil, in: work)
            }
        }
    }

    /// An image's missing or incomplete blobs, in the order in which they are needed.
    ///
    /// - Throws: `.notFound` when the image's manifest has not been received.
    package func missingBlobs(of image: ImageDigest) async throws(ImageError) -> [BlobDescriptor] {
        try await withCatalog { (catalog) throws(ImageError) in try catalog.missing(of: image) }
    }

    /// Starts or resumes receiving a blob of a registered image.
    ///
    /// - Throws: `.notFound` when the image has no such blob, `.busy` when it is already being
    ///   received or there are too many transfers.
    package func writer(
        for blob: ImageDigest, of image: ImageDigest
    ) async throws(ImageError) -> BlobWriter {
        try await perform(on: light) { [self] () throws(ImageError) in
            let descriptor = try claimBlob(blob, of: image)
            return try BlobWriter(store: self, blob: descriptor, image: image)
        }
    }

    private func claimBlob(
        _ blob: ImageDigest, of image: ImageDigest
    ) throws(ImageError) -> BlobDescriptor {
        let isFree = lock.withLock {
            receiving.count < limits.writersMax && receiving.insert(blob).inserted
        }
        guard isFree else {
            throw ImageError(.busy, "cannot receive blob \(blob) at the moment; try again later")
        }
        addHold(image)
        addHold(blob)
        let named = try locked { (catalog) throws(ImageError) in
            catalog.images[image]?.manifest.blobs.first { $0.digest == blob }
        }
        guard let named else {
            releaseBlob(blob, of: image)
            throw ImageError(.notFound, "this node has no image \(image) with blob \(blob)")
        }
        return named
    }

    func releaseBlob(_ blob: ImageDigest, of image: ImageDigest) {
        letGo(image)
        letGo(blob)
        _ = lock.withLock { receiving.remove(blob) }
    }
}

/// Receives one blob from a peer in pieces, and stores it once complete and verified.
///
/// Partial data outlives the writer, so the next writer can resume, until the store is reopened.
/// One caller at a time.
package final class BlobWriter: @unchecked Sendable {
    /// The blob being received.
    package let blob: BlobDescriptor

    private let store: ImageStore
    private let image: ImageDigest
    private let path: String
    private let descriptor: Descriptor
    /// The hash of the bytes received; written under the store's lock, by one caller at a time.
    private var hash = BlobHasher()
    private var written: UInt64 = 0
    private var isOver = false

    /// Opens the partial file of a blob that the caller reserved; on failure, releases the blob.
    init(store: ImageStore, blob: BlobDescriptor, image: ImageDigest) throws(ImageError) {
        self.store = store
        self.blob = blob
        self.image = image
        path = "\(store.directory)/incoming/\(blob.digest.hex)"
        do throws(ImageError) {
            descriptor = try Descriptor(path, O_RDWR | O_CREAT | O_NOFOLLOW, to: "create")
        } catch {
            store.releaseBlob(blob.digest, of: image)
            throw error
        }
        do throws(ImageError) {
            // Hash the partial file, to resume at its end.
            let stream = ByteStream(file: descriptor, subject: path, until: store.deadline)
            _ = try stream.finish(sizeBytesMax: blob.sizeBytes)
            hash = stream.hash
            written = stream.countBytes
        } catch {
            unlink(path)
            throw error
        }
    }

    // Releases the blob for other writers, even if `init` failed to read the partial file.
    deinit {
        if !isOver { store.releaseBlob(blob.digest, of: image) }
    }

    /// The bytes received so far; the next piece begins here.
    package var offset: UInt64 { store.lock.withLock { written } }

    /// Writes the next piece.
    ///
    /// - Throws: `.tooLarge` beyond the manifest's size, or a write error such as `.noSpace`.
    ///   Either discards the received data.
    package func append(_ bytes: [UInt8]) async throws(ImageError) {
        try await store.perform(on: store.light) { [self] () throws(ImageError) in
            guard store.lock.withLock({ !isOver }) else { throw over }
            guard UInt64(bytes.count) <= blob.sizeBytes - written else {
                throw giveUp(
                    ImageError(
                        .tooLarge,
                        "received more data for blob \(blob.digest) than its manifest declares")
                )
            }
            var fresh = hash
            do throws(ImageError) {
                try descriptor.write(bytes, as: path)
                fresh.update(bytes)
            } catch {
                throw giveUp(error)
            }
            store.lock.withLock {
                hash = fresh
                written += UInt64(bytes.count)
            }
        }
    }

    /// Verifies the blob and stores it durably.
    ///
    /// - Throws: `.truncated` when data is missing; appending may continue. `.corrupt` on a digest
    ///   mismatch, which discards the received data.
    package func finish() async throws(ImageError) {
        try await store.perform(on: store.light) { [self] () throws(ImageError) in
            guard store.lock.withLock({ !isOver }) else { throw over }
            guard written == blob.sizeBytes else {
                throw ImageError(
                    .truncated,
                    "blob \(blob.digest) is truncated: received \(written) of \(blob.sizeBytes) "
                        + "bytes")
            }
            guard hash.digest() == blob.digest else {
                throw giveUp(
                    ImageError(
                        .corrupt, "the received blob does not match digest \(blob.digest)"))
            }
            guard fsync(descriptor.number) == 0 else { throw giveUp(.system("write", path)) }
            do throws(ImageError) {
                try store.locked { (catalog) throws(ImageError) in
                    try catalog.blobs.adopt(path, as: blob.digest)
                    try catalog.blobs.sync()
                }
                end()
            } catch {
                throw giveUp(error)
            }
        }
    }

    private var over: ImageError {
        ImageError(.failed, "the transfer of blob \(blob.digest) has already ended")
    }

    private func giveUp(_ error: ImageError) -> ImageError {
        unlink(path)
        end()
        return error
    }

    /// Releases the blob for other writers, even if this one is still referenced.
    private func end() {
        store.lock.withLock { isOver = true }
        store.releaseBlob(blob.digest, of: image)
    }
}

import Model
import Runner

/// Gets the missing blobs of an image from a peer; a layer resumes at the byte where it broke off.
struct ImageDownload {
    let image: ImageDigest
    let source: PeerBlobs
    let images: ImageService

    private var store: ImageStore { images.store }

    func run() async throws {
        if (try? await store.missingBlobs(of: image)) == nil {
            let manifest = try await source.read(
                image, sizeBytesMax: store.limits.manifestSizeBytesMax, verifyingOn: store.blobs)
            try await store.receive(manifest: manifest, of: image)
        }
        try await store.hold(image)
        defer { store.letGo(image) }
        for blob in try await store.missingBlobs(of: image) {
            try await images.withWriter(for: blob.digest, of: image) { try await fill($0) }
        }
    }

    private func fill(_ writer: BlobWriter) async throws {
        let digest = writer.blob.digest
        let wantedBytes = writer.blob.sizeBytes - writer.offset
        try await store.blobs.checkDisk(hasRoomFor: wantedBytes)
        try await source.receive([digest], from: writer.offset) { _, sizeBytes, pieces in
            guard sizeBytes == wantedBytes else { throw PeerBlobs.wrongBytes(of: digest) }
            while let piece = try await pieces() { try await writer.append(piece) }
            try await writer.finish()
        }
    }
}

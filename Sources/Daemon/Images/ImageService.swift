import Cluster
import Model
import Runner

/// Performs the core's commands on this node's image store, one blob of an image at a time.
///
/// The core waits for each answer before it asks for more of the same image, so one blob's chunks
/// arrive in order. Images transferred at once may share blobs. Writers of a shared blob take
/// turns: a chunk at the right offset is appended, and other writers get the current offset.
actor ImageService {
    nonisolated let store: ImageStore
    /// Incoming blobs, least recently used first.
    private var writers: [(part: ImageDigest, writer: BlobWriter)] = []
    /// Incoming manifests, least recently used first.
    private var manifests: [(image: ImageDigest, bytes: [UInt8])] = []
    /// The blobs being written, each with its queue of waiting writers.
    private var turns: [ImageDigest: [CheckedContinuation<Void, Never>]] = [:]

    /// The most blobs, and also the most manifests, that may be incoming at once; beyond that, the
    /// least recently used is dropped.
    static let incomingMax = 8

    init(store: ImageStore) {
        self.store = store
    }

    /// Answers one command of the core.
    func perform(_ command: ImageStoreCommand) async -> ImageStoreEvent {
        switch command {
        case .check(let image):
            return .stock(image, await stock(of: image))
        case .read(let read, let part, let offset):
            return .read(read, try? await store.chunk(of: part, from: offset))
        case .write(let image, let part, let chunk):
            let result =
                part == image
                ? await writeManifest(image, chunk) : await write(image, part, chunk)
            return .written(image: image, part: part, result)
        }
    }

    /// Calls `body` with exclusive use of an image blob's writer.
    ///
    /// `body` is not called if the blob has arrived meanwhile.
    func withWriter(
        for part: ImageDigest, of image: ImageDigest,
        _ body: @Sendable (BlobWriter) async throws -> Void
    ) async throws {
        await takeTurn(at: part)
        defer { endTurn(at: part) }
        if let writer = try await takeWriter(for: part, of: image) { try await body(writer) }
    }

    // MARK: Stored images

    private func stock(of image: ImageDigest) async -> ImageStock {
        do {
            let missing = try await store.missingBlobs(of: image)
            guard !missing.isEmpty else { return .complete }
            return .lacks(
                missing.map { ImagePart(digest: $0.digest, sizeBytesMax: $0.sizeBytes) })
        } catch {
            // The manifest is missing or damaged, and must be fetched first.
            let manifest = ImagePart(
                digest: image, sizeBytesMax: ImagePart.manifestSizeBytesMax)
            return .lacks([manifest])
        }
    }

    // MARK: Incoming images

    private func writeManifest(
        _ image: ImageDigest, _ chunk: ImageChunk
    ) async -> ImageWriteResult {
        var bytes: [UInt8] = []
        if let index = manifests.firstIndex(where: { $0.image == image }) {
            bytes = manifests.remove(at: index).bytes
        }
        if chunk.offset == 0 { bytes = [] }
        guard chunk.offset == UInt64(bytes.count) else { return .stored(next: 0) }
        bytes += chunk.bytes
        guard UInt64(bytes.count) <= ImagePart.manifestSizeBytesMax else { return .corrupt }
        guard UInt64(bytes.count) == chunk.totalBytes else {
            if manifests.count >= ImageService.incomingMax { manifests.removeFirst() }
            manifests.append((image, bytes))
            return .stored(next: UInt64(bytes.count))
        }
        do {
            try await store.receive(manifest: bytes, of: image)
            return .finished
        } catch {
            return ImageService.result(of: error)
        }
    }

    private func write(
        _ image: ImageDigest, _ part: ImageDigest, _ chunk: ImageChunk
    ) async -> ImageWriteResult {
        await takeTurn(at: part)
        defer { endTurn(at: part) }
        do {
            guard let writer = try await takeWriter(for: part, of: image) else { return .finished }
            // Resume after the bytes that an earlier source sent.
            guard writer.offset == chunk.offset else {
                keep(writer, part)
                return .stored(next: writer.offset)
            }
            try await writer.append(chunk.bytes)
            guard writer.offset == chunk.totalBytes else {
                keep(writer, part)
                return .stored(next: writer.offset)
            }
            try await writer.finish()
            return .finished
        } catch {
            return ImageService.result(of: error)
        }
    }

    /// A blob's writer, or `nil` if the blob is stored; call `takeTurn` first.
    private func takeWriter(
        for part: ImageDigest, of image: ImageDigest
    ) async throws(ImageError) -> BlobWriter? {
        if let index = writers.firstIndex(where: { $0.part == part }) {
            return writers.remove(at: index).writer
        }
        // The blob may have arrived for another image meanwhile.
        let missing = try await store.missingBlobs(of: image)
        guard missing.contains(where: { $0.digest == part }) else { return nil }
        return try await store.writer(for: part, of: image)
    }

    private func takeTurn(at part: ImageDigest) async {
        guard turns[part] != nil else {
            turns[part] = []
            return
        }
        await withCheckedContinuation { turns[part]?.append($0) }
    }

    private func endTurn(at part: ImageDigest) {
        guard turns[part]?.isEmpty == false else {
            turns[part] = nil
            return
        }
        turns[part]?.removeFirst().resume()
    }

    private func keep(_ writer: BlobWriter, _ part: ImageDigest) {
        if writers.count >= ImageService.incomingMax { writers.removeFirst() }
        writers.append((part, writer))
    }

    private static func result(of error: ImageError) -> ImageWriteResult {
        switch error.code {
        case .corrupt, .truncated, .tooLarge, .notAnImage: .corrupt
        default: .failed(reason: error.description)
        }
    }
}

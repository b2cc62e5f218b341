import Cluster
import Model
import Runner

/// Answers the core's questions about this node's image store, and orders the writers of its blobs.
///
/// Images that are fetched at once may share blobs, so the writers of one blob take turns.
actor ImageService {
    nonisolated let store: ImageStore
    /// The blobs being written, each with its queue of waiting writers.
    private var turns: [ImageDigest: [CheckedContinuation<Void, Never>]] = [:]

    init(store: ImageStore) {
        self.store = store
    }

    /// Answers one command of the core.
    func perform(_ command: ImageStoreCommand) async -> ImageStoreEvent {
        switch command {
        case .check(let image):
            // The store throws if the manifest is missing or damaged.
            let missing = try? await store.missingBlobs(of: image)
            return .stock(image, missing?.isEmpty == true ? .complete : .incomplete)
        }
    }

    /// Calls `body` with exclusive use of an image blob's writer.
    ///
    /// `body` is not called if the blob has arrived meanwhile, perhaps for another image.
    func withWriter(
        for part: ImageDigest, of image: ImageDigest,
        _ body: @Sendable (BlobWriter) async throws -> Void
    ) async throws {
        await takeTurn(at: part)
        defer { endTurn(at: part) }
        let missing = try await store.missingBlobs(of: image)
        guard missing.contains(where: { $0.digest == part }) else { return }
        try await body(try await store.writer(for: part, of: image))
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
}

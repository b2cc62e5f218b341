import APIClient
import FileTrees
import Foundation
import Model

/// Reads the blobs of one tree from a node, a few ahead of the unpacker.
///
/// One thread calls `expect` and `blob`; only the results of requests come from others.
final class BlobDownloader: BlobSource {
    /// How many blobs are requested or held at a time.
    private static let windowCountMax = 6
    /// How often a waiting reader looks whether it was interrupted.
    private static let pollInterval: DispatchTimeInterval = .milliseconds(100)

    /// The largest tree whose content is preloaded.
    private static let preloadSizeBytesMax: UInt64 = 1 << 20
    /// The most blobs of one kind that are preloaded.
    private static let preloadCountMax = 4

    /// One request; `result` is written once, before `done` is signaled.
    private final class Request: @unchecked Sendable {
        let digest: BlobDigest
        let done = DispatchSemaphore(value: 0)
        var result: Result<[UInt8], any Error> = .success([])

        init(_ digest: BlobDigest) {
            self.digest = digest
        }
    }

    private let api: BlobAPI
    private let tree: BlobDigest
    private let preloaded: [BlobDigest: [UInt8]]
    private let isCanceled: () -> Bool
    private var window: [Request] = []
    private var expected: ArraySlice<BlobDigest> = []

    init(
        _ api: BlobAPI, tree: BlobDigest, preloaded: [BlobDigest: [UInt8]] = [:],
        isCanceled: @escaping () -> Bool = { false }
    ) {
        self.api = api
        self.tree = tree
        self.preloaded = preloaded
        self.isCanceled = isCanceled
    }

    /// Fetches the first blobs of a tree, so that many small trees can be fetched side by side.
    static func preload(_ tree: FileTree, _ api: BlobAPI) async throws -> [BlobDigest: [UInt8]] {
        var blobs: [BlobDigest: [UInt8]] = [:]
        func fetch(_ digest: BlobDigest) async throws -> [UInt8] {
            let bytes = try await api.blob(digest, of: tree.digest)
            blobs[digest] = bytes
            return bytes
        }
        var data: [BlobDigest] = []
        for page in try await TreeManifest(rootBlob: fetch(tree.digest)).pages.prefix(
            preloadCountMax)
        {
            data += try await TreeManifest.dataBlobs(inPage: fetch(page))
        }
        guard tree.sizeBytes <= preloadSizeBytesMax else { return blobs }
        for digest in data.prefix(preloadCountMax) { _ = try await fetch(digest) }
        return blobs
    }

    func expect(_ digests: [BlobDigest]) {
        expected += digests.filter { preloaded[$0] == nil }
        startRequests()
    }

    func blob(_ digest: BlobDigest) throws -> [UInt8] {
        if let bytes = preloaded[digest] { return bytes }
        // A reader that stopped early has left announcements behind.
        if window.first?.digest != digest { (window, expected) = ([start(digest)], []) }
        let request = window.removeFirst()
        while request.done.wait(timeout: .now() + BlobDownloader.pollInterval) == .timedOut {
            if isCanceled() { throw CancellationError() }
        }
        let bytes = try request.result.get()
        startRequests()
        return bytes
    }

    private func startRequests() {
        while window.count < BlobDownloader.windowCountMax, let digest = expected.popFirst() {
            window.append(start(digest))
        }
    }

    private func start(_ digest: BlobDigest) -> Request {
        let request = Request(digest)
        Task { [api, tree] in
            do {
                request.result = .success(try await api.blob(digest, of: tree))
            } catch {
                request.result = .failure(error)
            }
            request.done.signal()
        }
        return request
    }
}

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
    private let isCanceled: () -> Bool
    private var window: [Request] = []
    private var expected: ArraySlice<BlobDigest> = []

    init(_ api: BlobAPI, tree: BlobDigest, isCanceled: @escaping () -> Bool = { false }) {
        self.api = api
        self.tree = tree
        self.isCanceled = isCanceled
    }

    func expect(_ digests: [BlobDigest]) {
        expected += digests
        startRequests()
    }

    func blob(_ digest: BlobDigest) throws -> [UInt8] {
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

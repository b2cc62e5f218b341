import APIClient
import FileTrees
import Foundation
import Model

/// Sends the packer's blobs to a node while the packer goes on reading.
///
/// Blobs that arrive while one `missing` request is out form the next one. `put` blocks while the
/// window is full, which bounds the memory. All state is guarded by `condition`.
final class BlobUploader: BlobSink, @unchecked Sendable {
    private typealias Blob = (digest: BlobDigest, bytes: [UInt8])

    private static let windowSizeBytesMax = 32 << 20
    private static let windowCountMax = 4_096
    /// Enough to keep the node's hashing, its disk and the link busy at once.
    private static let requestsMax = 4

    private let api: BlobAPI
    private let condition = NSCondition()
    /// The blobs that were put, and are not yet known to be on the node.
    private var window: Set<BlobDigest> = []
    private var windowSizeBytes = 0
    private var unasked: [Blob] = []
    private var unsent: [Blob] = []
    private var isAsking = false
    private var requestCount = 0
    private var failure: (any Error)?

    init(_ api: BlobAPI) {
        self.api = api
    }

    func put(_ bytes: [UInt8], as digest: BlobDigest) throws {
        try condition.withLock {
            while failure == nil,
                windowSizeBytes >= Self.windowSizeBytesMax || window.count >= Self.windowCountMax
            { condition.wait() }
            if let failure { throw failure }
            guard window.insert(digest).inserted else { return }
            windowSizeBytes += bytes.count
            unasked.append((digest, bytes))
            startRequests()
        }
    }

    /// Blocks until the node has every blob that was put.
    func finish() throws {
        try condition.withLock {
            while failure == nil, !window.isEmpty { condition.wait() }
            if let failure { throw failure }
        }
    }

    /// Starts no more requests; `put` and `finish` throw the first such error.
    func fail(_ error: any Error) {
        condition.withLock {
            failure = failure ?? error
            condition.broadcast()
        }
    }

    private func startRequests() {
        guard failure == nil else { return }
        if !isAsking, !unasked.isEmpty {
            let batch = unasked
            (isAsking, unasked) = (true, [])
            Task { await ask(about: batch) }
        }
        while requestCount < Self.requestsMax, !unsent.isEmpty {
            let blob = unsent.removeFirst()
            requestCount += 1
            Task { await send(blob) }
        }
    }

    private func ask(about batch: [Blob]) async {
        do {
            let missing = try await api.missing(of: batch.map(\.digest))
            condition.withLock {
                isAsking = false
                for blob in batch {
                    if missing.contains(blob.digest) { unsent.append(blob) } else { release(blob) }
                }
                startRequests()
            }
        } catch {
            fail(error)
        }
    }

    private func send(_ blob: Blob) async {
        do {
            try await api.put(blob.bytes, as: blob.digest)
            condition.withLock {
                requestCount -= 1
                release(blob)
                startRequests()
            }
        } catch {
            fail(error)
        }
    }

    private func release(_ blob: Blob) {
        window.remove(blob.digest)
        windowSizeBytes -= blob.bytes.count
        condition.broadcast()
    }
}

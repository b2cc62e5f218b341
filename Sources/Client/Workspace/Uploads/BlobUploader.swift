import APIClient
import FileTrees
import Foundation
import Model

/// Sends the packer's blobs to a node while the packer goes on reading.
///
/// It first asks which blobs the node lacks; blobs that arrive meanwhile are batched into the next
/// query. Small blobs share an upload request. `put` blocks while too many blobs are pending, which
/// bounds the memory. All state is guarded by `condition`.
final class BlobUploader: BlobSink, @unchecked Sendable {
    private typealias Blob = BlobBatch.Blob

    private static let windowSizeBytesMax = 16 << 20
    private static let windowCountMax = 4_096
    /// The limit on concurrent requests; enough to keep the node's CPU, disk and network busy.
    private static let requestsMax = 4
    /// The maximum total size of the blobs in one request, unless there is only one.
    private static let batchSizeBytesMax = 2 << 20
    /// How many bytes to buffer before asking which blobs the node lacks; small uploads ask only
    /// once.
    private static let askedSizeBytesMin = 128 << 10

    private let api: BlobAPI
    private let condition = NSCondition()
    /// The blobs passed to `put` that are not yet known to be on the node.
    private var window: Set<BlobDigest> = []
    private var windowSizeBytes = 0
    private var unasked: [Blob] = []
    private var unsent: [Blob] = []
    private var isAsking = false
    private var isFinishing = false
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
            isFinishing = true
            startRequests()
            while failure == nil, !window.isEmpty { condition.wait() }
            if let failure { throw failure }
        }
    }

    /// Stops sending; `put` and `finish` then throw the first error that was passed here.
    func fail(_ error: any Error) {
        condition.withLock {
            failure = failure ?? error
            condition.broadcast()
        }
    }

    private func startRequests() {
        guard failure == nil else { return }
        let isDue =
            isFinishing || windowSizeBytes >= Self.askedSizeBytesMin
            || window.count >= Self.windowCountMax
        if !isAsking, !unasked.isEmpty, isDue {
            let batch = unasked
            (isAsking, unasked) = (true, [])
            Task { await ask(about: batch) }
        }
        while requestCount < Self.requestsMax, !unsent.isEmpty {
            var room = Self.batchSizeBytesMax
            let fitting = unsent.prefix {
                room -= BlobBatch.headerSizeBytes + $0.bytes.count
                return room >= 0
            }
            let batch = Array(unsent.prefix(max(1, fitting.count)))
            unsent.removeFirst(batch.count)
            requestCount += 1
            Task { await send(batch) }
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

    private func send(_ batch: [Blob]) async {
        do {
            try await api.put(batch)
            condition.withLock {
                requestCount -= 1
                batch.forEach(release)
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

import APIClient
import FileTrees
import Foundation
import Synchronization

/// Streams the expected blobs from a node to a blocking reader, thousands per request.
final class BlobFeed {
    private let api: BlobAPI
    private let isCanceled: () -> Bool
    /// The blobs still to be read, in order; their bytes are taken first from `arrived`, then from
    /// `backlog`.
    private var expected: ArraySlice<TreeBlob> = []
    private var arrived: [[UInt8]] = []
    private var backlog: Backlog<[UInt8]>?
    private var requestedCount = 0

    /// How much is read ahead; twice as much may be in memory.
    private static let aheadSizeBytesMax = 8 << 20
    /// How many unwanted blobs may be read and discarded; to skip more, a new request is cheaper.
    private static let skippedCountMax = 4
    /// How often a waiting reader checks for an interruption.
    private static let pollInterval: DispatchTimeInterval = .milliseconds(100)

    init(_ api: BlobAPI, isCanceled: @escaping () -> Bool) {
        (self.api, self.isCanceled) = (api, isCanceled)
    }

    func expect(_ blobs: [TreeBlob]) { expected += blobs }

    func reset() { (expected, arrived, backlog, requestedCount) = ([], [], nil, 0) }

    /// Returns an expected blob, skipping earlier ones; `nil` if unexpected or unreadable.
    func take(_ blob: TreeBlob) throws -> [UInt8]? {
        guard let index = expected.firstIndex(of: blob) else { return nil }
        let skippedCount = index - expected.startIndex
        if skippedCount >= min(requestedCount, arrived.count + Self.skippedCountMax) {
            expected.removeFirst(skippedCount)
            request()
        } else {
            for _ in 0..<skippedCount { _ = try next() }
        }
        let bytes = try next()
        return bytes.isEmpty ? nil : bytes
    }

    /// Fetches one blob in a separate request, so that a failure reports why that blob cannot be
    /// read.
    func fetch(_ blob: TreeBlob) throws -> [UInt8] {
        try wait { [api] in try await api.blob(blob) }
    }

    private func request() {
        let blobs = Array(expected.prefix(BlobBatch.countMax))
        (arrived, requestedCount) = ([], blobs.count)
        backlog = Backlog(weightMax: Self.aheadSizeBytesMax) { [api] add in
            try await api.read(blobs) { try await add($0, $0.count) }
        }
    }

    private func next() throws -> [UInt8] {
        if arrived.isEmpty {
            arrived = try wait { [backlog] in try await backlog?.take() ?? [] }.reversed()
        }
        expected.removeFirst()
        requestedCount -= 1
        return arrived.popLast() ?? []
    }

    /// Blocks the thread until `work` is done.
    func wait<Value: Sendable>(for work: @escaping @Sendable () async throws -> Value)
        throws -> Value
    {
        let (outcome, done) = (Outcome<Value>(), DispatchSemaphore(value: 0))
        let task = Task(operation: work)
        Task {
            let result = await task.result
            outcome.result.withLock { $0 = result }
            done.signal()
        }
        while done.wait(timeout: .now() + Self.pollInterval) == .timedOut {
            guard isCanceled() else { continue }
            task.cancel()
            throw CancellationError()
        }
        return try outcome.result.withLock { $0 }.get()
    }

    private final class Outcome<Value: Sendable>: Sendable {
        let result = Mutex<Result<Value, any Error>>(.failure(CancellationError()))
    }
}

import Dispatch
import Model
import Synchronization

/// Compresses and hashes blobs, and hands them to a sink on a second thread.
final class BlobOutlet {
    private let codec = BlobCodec()
    private let sink: any BlobSink
    private let queue = DispatchQueue(label: "magpie.tree-sink")
    private let room = DispatchSemaphore(value: BlobOutlet.queuedCountMax)
    private let failure = Failure()

    /// How many blobs may wait for the sink before the packer blocks.
    private static let queuedCountMax = 4

    private final class Failure: Sendable {
        private let first = Mutex<(any Error)?>(nil)

        func record(_ error: any Error) { first.withLock { $0 = $0 ?? error } }

        func check() throws {
            if let error = first.withLock({ $0 }) { throw error }
        }
    }

    init(_ sink: any BlobSink) {
        self.sink = sink
    }

    /// Queues a blob; throws the sink's error if an earlier one failed.
    func put(_ content: UnsafeRawBufferPointer) throws -> BlobDigest {
        try failure.check()
        let stored = codec.encode(content)
        let digest = BlobDigest(hashing: stored)
        room.wait()
        queue.async { [sink, room, failure] in
            defer { room.signal() }
            do {
                try failure.check()
                try sink.put(stored, as: digest)
            } catch {
                failure.record(error)
            }
        }
        return digest
    }

    func put(_ content: [UInt8]) throws -> BlobDigest {
        try content.withUnsafeBytes { try put($0) }
    }

    /// The digest that `put` would return.
    func digest(of content: UnsafeRawBufferPointer) -> BlobDigest {
        BlobDigest(hashing: codec.encode(content))
    }

    /// Waits until the sink has every blob.
    func finish() throws {
        queue.sync {}
        try failure.check()
    }

    /// Drops the queued blobs, and waits for the sink to finish its current one.
    func abandon() {
        failure.record(FileTreeError.canceled)
        queue.sync {}
    }
}

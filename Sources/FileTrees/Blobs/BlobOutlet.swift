import Dispatch
import Glibc
import Model
import Synchronization

/// Compresses and hashes blobs, and hands them to a sink in order on another thread.
final class BlobOutlet {
    private let codec = BlobCodec()
    private let sink: any BlobSink
    private let handover = DispatchQueue(label: "magpie.tree-sink")
    private let room = DispatchSemaphore(value: BlobOutlet.queuedCountMax)
    private let failure = Failure()

    /// How many blobs may wait to be hashed or for the sink before the packer blocks.
    static let queuedCountMax = min(max(sysconf(Int32(_SC_NPROCESSORS_ONLN)), 4), 16)

    private static let hashing = DispatchQueue(label: "magpie.tree-hash", attributes: .concurrent)

    /// A blob that another thread compresses and hashes.
    final class Queued: Sendable {
        fileprivate let work = DispatchGroup()
        fileprivate let result = Mutex<(stored: [UInt8], digest: BlobDigest?)>(([], nil))

        /// Waits for the blob's digest.
        var digest: BlobDigest {
            work.wait()
            guard let digest = result.withLock({ $0.digest }) else {
                preconditionFailure("a queued blob was not hashed")
            }
            return digest
        }
    }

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
        handOver { (stored, digest) }
        return digest
    }

    /// Queues a piece of a large file as a blob, to be compressed and hashed on any free core.
    func queue(_ content: UnsafeRawBufferPointer) throws -> Queued {
        try failure.check()
        room.wait()
        let blob = Queued()
        Self.hashing.async(group: blob.work) { [copy = Array(content)] in
            let stored = copy.withUnsafeBytes { BlobCodec().encode($0) }
            let digest = BlobDigest(hashing: stored)
            blob.result.withLock { $0 = (stored, digest) }
        }
        handOver {
            let digest = blob.digest
            return blob.result.withLock { result in
                defer { result.stored = [] }
                return (result.stored, digest)
            }
        }
        return blob
    }

    private func handOver(_ blob: @escaping @Sendable () -> ([UInt8], BlobDigest)) {
        handover.async { [sink, room, failure] in
            defer { room.signal() }
            do {
                let (stored, digest) = blob()
                try failure.check()
                try sink.put(stored, as: digest)
            } catch {
                failure.record(error)
            }
        }
    }

    func put(_ content: [UInt8]) throws -> BlobDigest {
        try content.withUnsafeBytes { try put($0) }
    }

    /// The digest that this content would have as a blob; nothing is stored.
    func digest(of content: UnsafeRawBufferPointer) -> BlobDigest {
        BlobDigest(hashing: codec.encode(content))
    }

    /// Waits until the sink has every blob.
    func finish() throws {
        handover.sync {}
        try failure.check()
    }

    /// Drops the queued blobs, and waits for the sink to finish its current one.
    func abandon() {
        failure.record(FileTreeError.canceled)
        handover.sync {}
    }
}

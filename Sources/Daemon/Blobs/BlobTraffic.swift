import Model
import Synchronization

/// Counts the bytes of blobs that travel between this node and its peers.
final class BlobTraffic: Sendable {
    private struct Sent {
        var current: [BlobDigest: UInt64] = [:]
        var previous: [BlobDigest: UInt64] = [:]
    }

    private let received = Atomic<UInt64>(0)
    private let sent = Mutex(Sent())

    /// A tree's byte count is kept until at least this many other trees have been sent.
    private static let treesMax = 1_024

    var receivedBytes: UInt64 { received.load(ordering: .relaxed) }

    func sentBytes(of tree: BlobDigest) -> UInt64 {
        sent.withLock { $0.current[tree] ?? $0.previous[tree] ?? 0 }
    }

    func noteReceived(_ count: Int) { received.wrappingAdd(UInt64(count), ordering: .relaxed) }

    func noteSent(_ count: Int, of tree: BlobDigest) {
        sent.withLock { sent in
            let total = (sent.current[tree] ?? sent.previous[tree] ?? 0) + UInt64(count)
            if sent.current.count >= BlobTraffic.treesMax { sent = Sent(previous: sent.current) }
            sent.current[tree] = total
        }
    }
}

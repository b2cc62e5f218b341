import Cluster
import FileTrees
import Model
import NodeIO
import Runner
import Synchronization

/// Reads the blobs of one image or tree from other nodes during one fetch.
///
/// Its methods throw `Missing`, `BlobTransferError`, and `BlobError`.
final class PeerBlobs: Sendable {
    /// The peer does not have a blob.
    struct Missing: Error {}

    /// Gives the next piece of a blob; `nil` at its end.
    typealias Pieces = () async throws -> [UInt8]?

    private let root: BlobDigest
    private let kind: BlobRequest.Kind
    /// The peer that has the complete image or tree.
    let holder: BlobPeer
    private let client: BlobClient
    private let traffic: BlobTraffic
    private let progress: @Sendable (UInt64) -> Void
    private let received = Mutex((bytes: UInt64(0), reportedAt: ContinuousClock.now))

    /// The shortest time between two reports of progress.
    private static let progressInterval: Duration = .milliseconds(200)
    private static let silenceMax: Duration = .seconds(1)

    init(
        _ root: BlobRoot, at peer: BlobPeer, client: BlobClient, traffic: BlobTraffic,
        progress: @escaping @Sendable (UInt64) -> Void
    ) {
        switch root {
        case .image(let image): (self.root, kind) = (image, .image)
        case .tree(let tree): (self.root, kind) = (tree, .tree)
        }
        holder = peer
        self.client = client
        self.traffic = traffic
        self.progress = progress
    }

    /// Receives blobs in order, with pipelined requests.
    ///
    /// - Parameters:
    ///   - blobs: The digests to request.
    ///   - offset: The byte offset at which each blob starts.
    ///   - other: The peer that sends them, if not the holder.
    ///   - take: Gets each blob's digest and byte count, and must read all pieces. If it throws
    ///     `.corrupt`, the peer is asked to check its copy.
    /// - Throws: At the first failure; blobs received before it are kept.
    func receive(
        _ blobs: [BlobDigest], from offset: UInt64 = 0, at other: BlobPeer? = nil,
        _ take: (BlobDigest, UInt64, Pieces) async throws -> Void
    ) async throws {
        guard var current = blobs.first else { return }
        let peer = other ?? holder
        do {
            try await client.withConnection(to: peer.address, of: peer.node) { connection in
                var askedCount = 0
                for (index, blob) in blobs.enumerated() {
                    current = blob
                    let end = min(blobs.count, index + BlobConnection.requestsAheadMax)
                    if askedCount < end, askedCount - index <= BlobConnection.requestsAheadMax / 2 {
                        try await connection.send(
                            blobs[askedCount..<end].map {
                                BlobRequest(.read, $0, of: root, kind: kind, offset: offset)
                            })
                        askedCount = end
                    }
                    guard let sizeBytes = try await connection.nextReply() else { throw Missing() }
                    try await take(blob, sizeBytes) { try await self.nextPiece(on: connection) }
                }
            }
        } catch let error as BlobError where error.code == .corrupt {
            await reportDamage(of: current, to: peer)
            throw error
        }
    }

    /// Reads a small blob into memory, and verifies it on one of the store's threads.
    func read(
        _ blob: BlobDigest, sizeBytesMax: Int = TreeLimits.blobSizeBytesMax,
        verifyingOn store: BlobStore
    ) async throws -> [UInt8] {
        var result: [UInt8] = []
        try await receive([blob]) { _, sizeBytes, pieces in
            guard sizeBytes <= UInt64(sizeBytesMax) else { throw PeerBlobs.wrongBytes(of: blob) }
            var bytes: [UInt8] = []
            bytes.reserveCapacity(Int(sizeBytes))
            while let piece = try await pieces() { bytes += piece }
            let actual = try await store.perform { [bytes] in BlobDigest(hashing: bytes) }
            guard actual == blob else { throw PeerBlobs.wrongBytes(of: blob) }
            result = bytes
        }
        return result
    }

    /// Asks a peer for its progress on the tree; `nil` if the peer lacks the tree.
    func news(from peer: BlobPeer, since cursor: UInt32) async throws -> TreeNews? {
        try await client.withConnection(to: peer.address, of: peer.node) { connection in
            try await connection.send([
                BlobRequest(.read, root, of: TreeNews.root, kind: .tree, offset: UInt64(cursor))
            ])
            guard let sizeBytes = try await connection.nextReply(),
                sizeBytes <= TreeNews.sizeBytesMax
            else { return nil }
            var bytes: [UInt8] = []
            while let piece = try await connection.nextPiece() { bytes += piece }
            return try? TreeNews(decoding: bytes)
        }
    }

    /// The error for received bytes that do not match the blob's digest or size.
    static func wrongBytes(of blob: BlobDigest) -> BlobError {
        BlobError(.corrupt, "the received bytes do not match digest \(blob)")
    }

    /// Reports one fake byte of progress if no progress was reported for a while.
    ///
    /// Checking and syncing a huge tree takes minutes, and a waiting peer must not take that for a
    /// stall.
    func noteWork() {
        let total = received.withLock { received -> UInt64? in
            guard received.reportedAt + PeerBlobs.silenceMax <= .now else { return nil }
            received = (received.bytes + 1, .now)
            return received.bytes
        }
        if let total { progress(total) }
    }

    private func nextPiece(on connection: BlobConnection) async throws -> [UInt8]? {
        guard let piece = try await connection.nextPiece() else { return nil }
        traffic.noteReceived(piece.count)
        let total = received.withLock { received -> UInt64? in
            received.bytes += UInt64(piece.count)
            guard received.reportedAt + PeerBlobs.progressInterval <= .now else { return nil }
            received.reportedAt = .now
            return received.bytes
        }
        if let total { progress(total) }
        return piece
    }

    /// Asks the peer to verify its copy of a blob, so that a corrupt one is not counted as a copy.
    private func reportDamage(of blob: BlobDigest, to peer: BlobPeer) async {
        try? await client.withConnection(to: peer.address, of: peer.node) { connection in
            try await connection.send([BlobRequest(.verify, blob, of: root, kind: kind)])
            _ = try await connection.nextReply()
        }
    }
}

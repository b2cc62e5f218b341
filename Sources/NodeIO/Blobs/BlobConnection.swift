package import Model
import NIOCore

/// A connection on which one async task asks a peer for blobs.
///
/// Up to `requestsAheadMax` requests may be pipelined. Each reply is read with `nextReply`, and its
/// bytes with `nextPiece`. The methods throw `BlobTransferError`. The caller verifies the bytes.
package final class BlobConnection {
    /// The most pipelined requests; few enough to fit any socket buffer.
    package static let requestsAheadMax = 64

    /// Whether any reply has arrived from the peer.
    private(set) var hasHeard = false

    private let socket: BlobSocket
    private let pieceSizeBytesMax: Int
    private var unansweredCount = 0
    private var remainingBytes: UInt64 = 0

    init(_ socket: BlobSocket, limits: BlobLimits) {
        self.socket = socket
        pieceSizeBytesMax = limits.pieceSizeBytesMax
    }

    /// Whether all replies have been read, so that the socket can serve another transfer.
    var isSettled: Bool { unansweredCount == 0 && remainingBytes == 0 }

    /// Sends requests.
    package func send(_ requests: [BlobRequest]) async throws {
        unansweredCount += requests.count
        precondition(unansweredCount <= BlobConnection.requestsAheadMax, "too many requests ahead")
        try await socket.write(ByteBuffer(bytes: requests.flatMap(\.encoded)))
    }

    /// Reads the reply to the oldest request.
    ///
    /// - Returns: How many bytes follow; `nil` when the peer does not have the blob.
    package func nextReply() async throws -> UInt64? {
        precondition(unansweredCount > 0 && remainingBytes == 0, "replies are read in order")
        let bytes = try await socket.read(BlobReply.sizeBytes)
        hasHeard = true
        guard let reply = try? BlobReply(decoding: bytes) else {
            throw BlobTransferError("its reply is malformed")
        }
        unansweredCount -= 1
        remainingBytes = reply.followingBytes
        switch reply.status {
        case .done: return reply.followingBytes
        case .missing: return nil
        case .failed: throw BlobTransferError("it could not read the blob")
        }
    }

    /// Reads more of the current blob; `nil` at its end.
    package func nextPiece() async throws -> [UInt8]? {
        guard remainingBytes > 0 else { return nil }
        let piece = try await socket.read(Int(min(remainingBytes, UInt64(pieceSizeBytesMax))))
        remainingBytes -= UInt64(piece.count)
        return piece
    }
}

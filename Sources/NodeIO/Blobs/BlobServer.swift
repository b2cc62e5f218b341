import Gossip
package import Model
import NIOCore
import NIOPosix
import NIOSSL
import Synchronization

/// Supplies the blobs that peers request; it must not block its caller.
package protocol BlobProvider: Sendable {
    /// Opens a blob for a member; `nil` when it is not here.
    func open(_ request: BlobRequest, for peer: NodeID) async throws -> BlobContent?
    /// Verifies a blob that a peer found damaged; returns without waiting for a long check.
    func verify(_ request: BlobRequest) async
}

/// Answers a peer's request for a forwarded connection, and returns when that has ended.
package typealias ForwardHandler = @Sendable (ForwardRequest, ForwardLink) async -> Void

/// An open blob.
package struct BlobContent: Sendable {
    let sizeBytes: UInt64
    let read: @Sendable (UInt64, Int) async throws -> [UInt8]

    /// Describes a blob by its length and a function that reads a count of bytes at an offset.
    package init(
        sizeBytes: UInt64, read: @escaping @Sendable (UInt64, Int) async throws -> [UInt8]
    ) {
        self.sizeBytes = sizeBytes
        self.read = read
    }
}

/// Answers the blob connections of members, off the node's event loop.
final class BlobServer: Sendable {
    private struct Peer {
        let socket: BlobSocket
        let key: NodeID
        /// When the connection became idle; `nil` while a request is being answered.
        var idleSince: NIODeadline?
    }

    private let context: BlobContext
    private let provider: any BlobProvider
    /// The open connections; `nil` once the server is closed.
    private let peers = Mutex<[ObjectIdentifier: Peer]?>([:])
    /// The port-forward connections; the forward handler limits their number.
    private let forwarded = Mutex<[ObjectIdentifier: BlobSocket]>([:])
    private let forwardHandler = Mutex<ForwardHandler?>(nil)

    init(context: BlobContext, provider: any BlobProvider) {
        self.context = context
        self.provider = provider
    }

    func serveForwards(with handler: @escaping ForwardHandler) {
        forwardHandler.withLock { $0 = handler }
    }

    // MARK: Connections

    /// Takes over a socket whose preamble has been read.
    ///
    /// - Returns: The channel, which the caller may close, and a future for the handshake's end.
    func adopt(
        _ descriptor: Int32, alreadyRead bytes: ByteBuffer, as identity: StreamIdentity
    ) -> (channel: EventLoopFuture<any NIOCore.Channel>, handshake: EventLoopFuture<Void>) {
        let loop = BlobContext.loops.next()
        let handshake = loop.makePromise(of: Void.self)
        let channel = context.bootstrap(on: loop).channelInitializer { [self] channel in
            loop.makeCompletedFuture {
                let pipeline = channel.pipeline.syncOperations
                try pipeline.addHandler(BlobPreamble(.listener(alreadyRead: bytes)))
                try addHandlers(to: channel, identity, handshake)
            }
        }.withConnectedSocket(descriptor)
        channel.whenFailure { _ in handshake.succeed() }
        return (channel, handshake.futureResult)
    }

    private func addHandlers(
        to channel: any NIOCore.Channel, _ identity: StreamIdentity,
        _ handshake: EventLoopPromise<Void>
    ) throws {
        let socket = BlobSocket(channel, limits: context.limits)
        var key: NodeID?
        var isUnauthenticated = false
        let pipeline = channel.pipeline.syncOperations
        try pipeline.addHandler(
            identity.blobListener { [context] shown in
                key = shown
                let answer = context.isMember(shown).hop(to: channel.eventLoop)
                answer.assumeIsolated().whenSuccess { isUnauthenticated = !$0 }
                return answer
            })
        try pipeline.addHandler(
            HandshakeWatch(limit: context.handshakeTime, speaking: StreamIdentity.blobProtocolName)
            { [self] refusal in
                handshake.succeed()
                if let refusal { return context.refused(isUnauthenticated ? .notMember : refusal) }
                if let key { begin(socket, of: key) }
            })
        try pipeline.addHandler(socket)
    }

    private func begin(_ socket: BlobSocket, of key: NodeID) {
        let unwanted = admit(Peer(socket: socket, key: key, idleSince: .now()))
        if let unwanted {
            context.refused(.tooManyConnections)
            unwanted.close()
        }
        guard unwanted !== socket else { return }
        socket.watch { [context] in context.isMember(key) }
        Task { [self] in
            // On any failure the peer sees the connection close, and asks another node.
            try? await serve(socket, of: context.standing(key).get().node)
            peers.withLock { $0?[ObjectIdentifier(socket)] = nil }
            socket.close()
        }
    }

    /// Registers a connection; at the limit, returns a socket to close, possibly the new one.
    private func admit(_ peer: Peer) -> BlobSocket? {
        peers.withLock { peers in
            guard let all = peers?.values else { return peer.socket }
            let own = all.filter { $0.key == peer.key }
            let rivals =
                own.count >= context.limits.incomingOfOneMax
                ? own : all.count >= context.limits.incomingMax ? Array(all) : []
            let idle = rivals.compactMap { rival in rival.idleSince.map { ($0, rival.socket) } }
            let displaced = idle.min { $0.0 < $1.0 }?.1
            guard rivals.isEmpty || displaced != nil else { return peer.socket }
            if let displaced { peers?[ObjectIdentifier(displaced)] = nil }
            peers?[ObjectIdentifier(peer.socket)] = peer
            return displaced
        }
    }

    /// How many connections are open.
    var count: Int { peers.withLock { $0?.count ?? 0 } }

    /// Closes all connections, and takes no more.
    func close() {
        for peer in (peers.withLock { $0.take() } ?? [:]).values { peer.socket.close() }
        for socket in forwarded.withLock({ Array($0.values) }) { socket.close() }
    }

    // MARK: Requests

    private func serve(_ socket: BlobSocket, of peer: NodeID) async throws {
        let id = ObjectIdentifier(socket)
        // Wait longer than the peer's idle timeout, so the peer never reuses a closing connection.
        let patience = context.limits.idleTime + context.limits.stallTime
        while true {
            let bytes = try await socket.read(BlobRequest.sizeBytes, patience: patience)
            if let request = try? ForwardRequest(decoding: bytes) {
                return await forward(request, on: socket)
            }
            guard let request = try? BlobRequest(decoding: bytes) else {
                return context.refused(.badFrame)
            }
            peers.withLock { $0?[id]?.idleSince = nil }
            try await answer(request, of: peer, on: socket)
            peers.withLock { $0?[id]?.idleSince = .now() }
        }
    }

    private func forward(_ request: ForwardRequest, on socket: BlobSocket) async {
        let id = ObjectIdentifier(socket)
        forwarded.withLock { $0[id] = socket }
        defer { forwarded.withLock { $0[id] = nil } }
        // Give up if the socket was dropped to make room for another, or if the server is closed.
        guard peers.withLock({ $0?.removeValue(forKey: id) }) != nil else { return }
        await forwardHandler.withLock { $0 }?(request, ForwardLink(socket: socket))
    }

    private func answer(_ request: BlobRequest, of peer: NodeID, on socket: BlobSocket) async throws
    {
        var status = BlobReply.Status.done
        var content: BlobContent?
        switch request.operation {
        case .verify: await provider.verify(request)
        case .read:
            do {
                content = try await provider.open(request, for: peer)
                if content == nil { status = .missing }
            } catch {
                status = .failed
            }
        }
        guard let content, request.offset < content.sizeBytes else {
            return try await socket.write(ByteBuffer(bytes: BlobReply(status).encoded))
        }
        try await send(content, from: request.offset, on: socket)
    }

    private func send(_ content: BlobContent, from start: UInt64, on socket: BlobSocket)
        async throws
    {
        var header = BlobReply(.done, followingBytes: content.sizeBytes - start).encoded
        var offset = start
        while offset < content.sizeBytes {
            let count = Int(min(UInt64(pieceSizeBytes - header.count), content.sizeBytes - offset))
            var buffer = ByteBufferAllocator().buffer(capacity: header.count + count)
            buffer.writeBytes(header)
            buffer.writeBytes(try await content.read(offset, count))
            guard buffer.readableBytes == header.count + count else {
                throw BlobTransferError("the blob is shorter than it was")
            }
            try await socket.write(buffer)
            offset += UInt64(count)
            header = []
        }
    }

    /// The bytes per socket write: a power of two, small enough that the writes of all connections
    /// together fit in `sendingSizeBytesMax`.
    private var pieceSizeBytes: Int {
        let share = context.limits.sendingSizeBytesMax / max(1, count)
        var sizeBytes = context.limits.pieceSizeBytesMax
        while sizeBytes > max(share, 16 << 10) { sizeBytes /= 2 }
        return sizeBytes
    }
}

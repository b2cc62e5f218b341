import Splice
import Cluster
import Model
import NIOCore
import NIOPosix
import NodeIO
import Runner
import Synchronization

/// Forwards connections to tasks on this node or a peer, and serves peers' forward requests.
///
/// Each forward has its own TCP connection between nodes, off the node's event loop. So a slow
/// reader delays neither other connections nor the lock's messages.
final class ForwardService: Sendable {
    /// A connection to a task, not yet spliced to the client's connection.
    struct Leg: Sendable {
        let channel: any NIOCore.Channel
        let end: SpliceEnd
    }

    /// The most connections that a node forwards at a time, including those it only relays.
    static let countMax = 1_024
    /// The maximum number of forwarded connections to one task.
    static let countOfOneTaskMax = 256

    private let runner: ContainerRunner?
    private let transport: Transport
    private let counts = Mutex<[TaskID: Int]>([:])

    /// Registers the forward server with the transport; call it after the blob server is
    /// registered, and before the transport opens.
    init(runner: ContainerRunner?, transport: Transport) {
        self.runner = runner
        self.transport = transport
        transport.serveForwards { [weak self] in await self?.serve($0, on: $1) }
    }

    /// Connects to a port of a task; the connection runs on `loop`.
    ///
    /// - Throws: `ForwardReply`, or `BlobTransferError` when the task's node is unreachable.
    func open(_ port: UInt16, of target: ForwardTarget, on loop: any EventLoop) async throws -> Leg
    {
        let request = ForwardRequest(container: target.container, port: port)
        return try await counting(for: request.container.task) {
            guard let peer = target.peer else { return try await connect(request, on: loop) }
            let link = try await transport.forward(request, to: peer.address, of: peer.id, on: loop)
            let end = SpliceEnd()
            do {
                try await loop.submit { try link.handOver(to: end) }.get()
            } catch {
                throw ForwardReply.failed
            }
            return Leg(channel: link.channel, end: end)
        }
    }

    /// Answers a peer, and returns when the connection has ended.
    private func serve(_ request: ForwardRequest, on link: ForwardLink) async {
        let loop = link.channel.eventLoop
        let leg: Leg
        do {
            leg = try await counting(for: request.container.task) {
                try await connect(request, on: loop)
            }
        } catch {
            let reply = error as? ForwardReply ?? .failed
            try? await link.channel.writeAndFlush(ByteBuffer(integer: reply.rawValue)).get()
            return
        }
        do {
            try await loop.submit {
                let end = SpliceEnd()
                try link.handOver(to: end)
                end.join(leg.end, greeting: ByteBuffer(integer: ForwardReply.connected.rawValue))
            }.get()
            try await link.channel.closeFuture.get()
        } catch {
            leg.channel.close(promise: nil)
        }
    }

    private func connect(_ request: ForwardRequest, on loop: any EventLoop) async throws -> Leg {
        guard let runner else { throw ForwardReply.notRunning }
        let socket = try await runner.connect(to: request.port, in: request.container)
        let end = SpliceEnd()
        do {
            let channel = try await ClientBootstrap(group: loop)
                .channelOption(.allowRemoteHalfClosure, value: true)
                .channelInitializer { channel in
                    loop.makeCompletedFuture {
                        try channel.pipeline.syncOperations.addHandlers(SpliceEnd.framing(), end)
                    }
                }.withConnectedSocket(socket).get()
            return Leg(channel: channel, end: end)
        } catch {
            throw ForwardReply.failed
        }
    }

    /// Opens a connection to a task, and counts it against the limits until it closes.
    private func counting(for task: TaskID, _ open: () async throws -> Leg) async throws -> Leg {
        try counts.withLock { counts in
            guard counts[task, default: 0] < Self.countOfOneTaskMax,
                counts.values.reduce(0, +) < Self.countMax
            else { throw ForwardReply.tooMany }
            counts[task, default: 0] += 1
        }
        do {
            let leg = try await open()
            leg.channel.closeFuture.whenComplete { [self] _ in release(task) }
            return leg
        } catch {
            release(task)
            throw error
        }
    }

    private func release(_ task: TaskID) {
        counts.withLock { $0[task] = $0[task].flatMap { $0 > 1 ? $0 - 1 : nil } }
    }
}

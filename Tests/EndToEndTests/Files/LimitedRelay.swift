import NIOCore
import NIOPosix
import Synchronization

/// Relays connections to a node's socket up to a byte limit; beyond it, large requests stall.
final class LimitedRelay: Sendable {
    private let bytesLeft: Atomic<Int>
    private typealias Connection = NIOAsyncChannel<ByteBuffer, ByteBuffer>

    private static let smallPieceSizeBytesMax = 16 << 10

    init(limitBytes: Int) { bytesLeft = Atomic(limitBytes) }

    /// Whether the limit was reached.
    var isExhausted: Bool { bytesLeft.load(ordering: .relaxed) < 0 }

    /// Listens on `path` while `body` runs, then closes all connections.
    func run(on path: String, to target: String, _ body: () async throws -> Void) async throws {
        let server = try await ServerBootstrap(group: MultiThreadedEventLoopGroup.singleton)
            .bind(unixDomainSocketPath: path, childChannelInitializer: Self.wrap)
        try await withThrowingTaskGroup(of: Void.self) { group in
            group.addTask {
                try await withThrowingDiscardingTaskGroup { connections in
                    defer { connections.cancelAll() }
                    try await server.executeThenClose { clients in
                        for try await client in clients {
                            connections.addTask { try? await self.relay(client, to: target) }
                        }
                    }
                }
            }
            defer { server.channel.close(promise: nil) }
            try await body()
        }
    }

    private func relay(_ client: Connection, to target: String) async throws {
        try await client.executeThenClose { requests, toClient in
            let node = try await ClientBootstrap(group: MultiThreadedEventLoopGroup.singleton)
                .connect(unixDomainSocketPath: target, channelInitializer: Self.wrap)
            try await node.executeThenClose { responses, toNode in
                async let _ = toClient.write(contentsOf: responses)
                var isStuck = false
                for try await piece in requests where !isStuck {
                    bytesLeft.subtract(piece.readableBytes, ordering: .relaxed)
                    isStuck = isExhausted && piece.readableBytes > Self.smallPieceSizeBytesMax
                    if !isStuck { try await toNode.write(piece) }
                }
            }
        }
    }

    @Sendable private static func wrap(_ channel: any Channel) -> EventLoopFuture<Connection> {
        channel.eventLoop.makeCompletedFuture {
            try Connection(wrappingChannelSynchronously: channel)
        }
    }
}

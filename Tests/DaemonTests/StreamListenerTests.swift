import Gossip
import NIOCore
import NIOEmbedded
import Testing

@testable import NodeIO

/// Incoming connections, without any socket.
@Suite struct StreamListenerTests {
    /// Delays a connection's close until the test allows it.
    private final class Farewell: ChannelOutboundHandler {
        typealias OutboundIn = ByteBuffer

        private var rest: (() -> Void)?

        /// Whether a close was requested and is still being delayed.
        var isClosing: Bool { rest != nil }

        func close(
            context: ChannelHandlerContext, mode: CloseMode, promise: EventLoopPromise<Void>?
        ) {
            rest = { context.close(mode: mode, promise: promise) }
        }

        func end() {
            let rest = rest
            self.rest = nil
            rest?()
        }
    }

    @Test func `all connections close in parallel, and the last is waited for`()
        throws
    {
        let loop = EmbeddedEventLoop()
        let hooks = TransportHooks(
            receive: { _, _, _ in }, standing: { .member($0) }, refused: { _ in })
        let listener = StreamListener(limits: StreamLimits(), hooks: hooks)
        let identity = try StreamIdentity(seed: StreamPeer.randomSeed())
        let farewells = (1...3).map { _ in Farewell() }
        for farewell in farewells {
            let channel = EmbeddedChannel(handler: farewell, loop: loop)
            try listener.accept(channel, as: identity).wait()
        }
        #expect(listener.count == farewells.count)

        var hasClosed = false
        listener.closeAll(on: loop).assumeIsolated().whenComplete { _ in hasClosed = true }
        #expect(farewells.count(where: \.isClosing) == farewells.count)
        for _ in farewells {
            #expect(!hasClosed)
            farewells.first(where: \.isClosing)?.end()
            loop.run()
        }
        #expect(hasClosed)
        #expect(listener.count == 0)
    }
}

import NIOCore
import NIOEmbedded
import NIOHPACK
import NIOHTTP2
import Testing

@testable import APIClient
@testable import Submission
@testable import Workspace

@Suite struct TunnelTests {
    @Test func `a round trip carries as much as ssh's own window`() throws {
        let loop = EmbeddedEventLoop()
        let (near, far) = (EmbeddedChannel(loop: loop), EmbeddedChannel(loop: loop))
        defer { for end in [near, far] { _ = try? end.finish() } }
        for (end, mode) in [(near, NIOHTTP2Handler.ParserMode.client), (far, .server)] {
            try TunnelStream.multiplex(end, as: mode) { _ in }
            try end.connect(to: SocketAddress(unixDomainSocketPath: "/ssh")).wait()
        }
        /// Transfers the pending bytes in one direction, and returns their count.
        func carry(from source: EmbeddedChannel, to target: EmbeddedChannel) throws -> Int {
            loop.run()
            var sizeBytes = 0
            while let bytes = try source.readOutbound(as: ByteBuffer.self) {
                sizeBytes += bytes.readableBytes
                try target.writeInbound(bytes)
            }
            return sizeBytes
        }
        let opened = try near.pipeline.syncOperations.handler(type: NIOHTTP2Handler.self)
            .syncMultiplexer().createStreamChannel { channel in
                channel.eventLoop.makeCompletedFuture {
                    let stream = TunnelStream { _, _ in }
                    try channel.pipeline.syncOperations.addHandler(stream)
                    stream.send([":method": "CONNECT", ":authority": "api"])
                }
            }
        loop.run()
        try opened.wait().writeAndFlush(ByteBuffer(repeating: 0, count: 32 << 20), promise: nil)
        var sentBytes = 0
        // The first round trip opens the flow-control windows; the next sixteen must carry all 32
        // MiB.
        for _ in 0...16 {
            sentBytes += try carry(from: near, to: far)
            _ = try carry(from: far, to: near)
        }
        #expect(sentBytes > 32 << 20)
    }
}

import NIOCore
import NIOHPACK
import NIOHTTP2
import Splice

/// Carries one API connection in one HTTP/2 stream; a stream reset closes the connection.
///
/// Each stream has its own flow-control window, so an unread stream blocks no other.
final class TunnelStream: ChannelDuplexHandler {
    typealias InboundIn = HTTP2Frame.FramePayload
    typealias InboundOut = ByteBuffer
    typealias OutboundIn = ByteBuffer
    typealias OutboundOut = HTTP2Frame.FramePayload

    /// The HTTP/2 headers whose percent-encoded values say why the bridge cannot reach its daemon.
    static let causeHeader = "magpie-cause"
    static let remedyHeader = "magpie-remedy"

    /// The flow-control window: twice ssh's, since HTTP/2 refills it only when half is used.
    private static let windowSizeBytes = 4 << 20
    /// The maximum number of HTTP/2 streams; it exceeds a daemon's connection limit per user.
    private static let streamCountMax = 8_192

    private let onHeaders: (HPACKHeaders, TunnelStream) -> Void
    private var context: ChannelHandlerContext?

    init(onHeaders: @escaping (HPACKHeaders, TunnelStream) -> Void) { self.onHeaders = onHeaders }

    /// Sets up HTTP/2 on `channel`, making it one end of a tunnel; call this on the channel's event
    /// loop.
    static func multiplex(
        _ channel: any Channel, as mode: NIOHTTP2Handler.ParserMode,
        accept: @escaping @Sendable (any Channel) throws -> Void
    ) throws {
        var connection = NIOHTTP2Handler.ConnectionConfiguration()
        connection.initialSettings = [
            HTTP2Setting(parameter: .maxConcurrentStreams, value: streamCountMax),
            HTTP2Setting(parameter: .initialWindowSize, value: windowSizeBytes),
            HTTP2Setting(parameter: .maxFrameSize, value: SpliceEnd.bufferSizeBytesMax),
        ]
        connection.targetWindowSize = windowSizeBytes
        var stream = NIOHTTP2Handler.StreamConfiguration()
        stream.targetWindowSize = windowSizeBytes
        stream.outboundBufferSizeHighWatermark = SpliceEnd.bufferSizeBytesMax
        stream.outboundBufferSizeLowWatermark = SpliceEnd.bufferSizeBytesMax / 2
        // Disable flood protection: one user owns both ends, and streams normally end by reset.
        connection.maximumSequentialEmptyDataFrames = .max
        connection.maximumConnectionGlitches = .max
        connection.maximumRecentlyResetStreams = streamCountMax
        stream.streamResetFrameRateLimit.windowLength = .nanoseconds(1)
        stream.streamErrorRateLimit.windowLength = .nanoseconds(1)
        _ = try channel.pipeline.syncOperations.configureHTTP2Pipeline(
            mode: mode, connectionConfiguration: connection, streamConfiguration: stream
        ) { stream in stream.eventLoop.makeCompletedFuture { try accept(stream) } }
        try channel.pipeline.syncOperations.addHandler(BreakHandler())
    }

    /// Sends the HTTP/2 headers, which must precede any data on the stream.
    func send(_ headers: HPACKHeaders) {
        context?.writeAndFlush(wrapOutboundOut(.headers(.init(headers: headers))), promise: nil)
    }

    func handlerAdded(context: ChannelHandlerContext) { self.context = context }

    func handlerRemoved(context: ChannelHandlerContext) { self.context = nil }

    func channelRead(context: ChannelHandlerContext, data: NIOAny) {
        switch unwrapInboundIn(data) {
        case .headers(let frame): onHeaders(frame.headers, self)
        case .data(let frame):
            guard case .byteBuffer(let bytes) = frame.data else { return }
            context.fireChannelRead(wrapInboundOut(bytes))
        default: break
        }
    }

    func write(context: ChannelHandlerContext, data: NIOAny, promise: EventLoopPromise<Void>?) {
        let bytes = unwrapOutboundIn(data)
        context.write(wrapOutboundOut(.data(.init(data: .byteBuffer(bytes)))), promise: promise)
    }

    /// Closes a tunnel after an error that concerns more than one stream.
    private final class BreakHandler: ChannelInboundHandler {
        typealias InboundIn = HTTP2Frame

        func channelRead(context: ChannelHandlerContext, data: NIOAny) {
            // The side that detects a connection error sends GOAWAY.
            if case .goAway = unwrapInboundIn(data).payload { context.close(promise: nil) }
        }
    }
}

import Glibc
package import NIOCore

/// One of two connections whose bytes are passed to each other; both are on one event loop.
///
/// A connection is read only while the other is writable, so each direction buffers about twice
/// `bufferSizeBytesMax`. When one ends, the other is closed once it has flushed its buffer. Later
/// handlers in the pipeline neither read nor write any more.
package final class SpliceEnd: ChannelDuplexHandler, @unchecked Sendable {
    /// The bytes to forward to the partner connection.
    package typealias InboundIn = ByteBuffer
    /// The type of later handlers' writes, which are discarded.
    package typealias OutboundIn = NIOAny
    /// The bytes that the partner connection has read.
    package typealias OutboundOut = ByteBuffer

    /// The size limit of one read, and of the write buffer before reading pauses.
    package static let bufferSizeBytesMax = 256 << 10

    /// Disables timeouts for idle or stalled connections; keep-alive detects dead peers.
    private static let tcpOptions: [(name: Int32, value: Int)] = [
        (TCP_NODELAY, 1), (TCP_USER_TIMEOUT, 0), (TCP_KEEPIDLE, 30), (TCP_KEEPINTVL, 10),
        (TCP_KEEPCNT, 3),
    ]

    /// The channel's context; `nil` once its input has ended.
    private var context: ChannelHandlerContext?
    private var partner: SpliceEnd?
    /// The bytes that arrived before `join`.
    private var early: [ByteBuffer] = []
    private var isReadingPaused = false
    /// Whether the channel is a socket, and so has socket options.
    private let isSocket: Bool

    /// Makes one unjoined side of a splice; `isSocket` is false for a stream inside a connection.
    package init(isSocket: Bool = true) { self.isSocket = isSocket }

    /// Begins to pass bytes both ways, after sending `greeting` on this connection.
    package func join(_ other: SpliceEnd, greeting: ByteBuffer? = nil) {
        if let greeting { send(greeting) }
        (partner, other.partner) = (other, self)
        begin()
        other.begin()
    }

    // MARK: This connection

    /// Sets the socket's buffers and keep-alive.
    package func handlerAdded(context: ChannelHandlerContext) {
        self.context = context
        guard isSocket, let options = context.channel.syncOptions else { return }
        let size = Self.bufferSizeBytesMax
        try? options.setOption(.maxMessagesPerRead, value: 1)
        try? options.setOption(
            .recvAllocator,
            value: AdaptiveRecvByteBufferAllocator(
                minimum: 4 << 10, initial: 4 << 10, maximum: size))
        try? options.setOption(.writeBufferWaterMark, value: .init(low: size / 2, high: size))
        // These options fail harmlessly on a Unix socket.
        try? options.setOption(.socketOption(.so_keepalive), value: 1)
        for (name, value) in Self.tcpOptions {
            try? options.setOption(.tcpOption(NIOBSDSocket.Option(rawValue: name)), value: value)
        }
    }

    /// Closes the partner connection too.
    package func handlerRemoved(context: ChannelHandlerContext) { end() }

    /// Forwards bytes to the partner connection, or buffers them until `join` is called.
    package func channelRead(context: ChannelHandlerContext, data: NIOAny) {
        guard self.context != nil else { return }
        let bytes = unwrapInboundIn(data)
        if let partner { partner.send(bytes) } else { early.append(bytes) }
    }

    /// Flushes the partner connection.
    package func channelReadComplete(context: ChannelHandlerContext) { partner?.context?.flush() }

    /// Reads only while the partner connection is writable.
    package func read(context: ChannelHandlerContext) {
        // Once the partner connection is gone, read and discard: TLS shutdown needs reads.
        let hasRoom = partner.map { $0.context?.channel.isWritable ?? true } ?? early.isEmpty
        isReadingPaused = !hasRoom && self.context != nil
        if !isReadingPaused { context.read() }
    }

    /// Discards the writes of later handlers in the channel's pipeline.
    package func write(
        context: ChannelHandlerContext, data: NIOAny, promise: EventLoopPromise<Void>?
    ) {
        promise?.succeed()
    }

    /// Resumes reading on the partner connection when this one becomes writable.
    package func channelWritabilityChanged(context: ChannelHandlerContext) {
        if context.channel.isWritable { partner?.resumeReading() }
        context.fireChannelWritabilityChanged()
    }

    /// Closes at the end of input, and when the server shuts down.
    package func userInboundEventTriggered(context: ChannelHandlerContext, event: Any) {
        if event as? ChannelEvent == .inputClosed || event is ChannelShouldQuiesceEvent {
            close(context)
        }
    }

    /// Closes both connections.
    package func errorCaught(context: ChannelHandlerContext, error: any Error) { close(context) }

    /// Closes the partner connection too.
    package func channelInactive(context: ChannelHandlerContext) {
        end()
        context.fireChannelInactive()
    }

    private func close(_ context: ChannelHandlerContext) {
        end()
        context.close(promise: nil)
    }

    private func end() {
        context = nil
        partner.take()?.closeAfterSending()
    }

    // MARK: For the partner

    private func begin() {
        for bytes in early { partner?.send(bytes) }
        early = []
        partner?.context?.flush()
        if context == nil { end() } else { resumeReading() }
    }

    private func send(_ bytes: ByteBuffer) { context?.write(wrapOutboundOut(bytes), promise: nil) }

    private func resumeReading() {
        if isReadingPaused, let context { read(context: context) }
    }

    private func closeAfterSending() {
        guard let context else { return }
        resumeReading()
        context.writeAndFlush(wrapOutboundOut(ByteBuffer())).assumeIsolated()
            .whenComplete { _ in context.close(promise: nil) }
    }
}

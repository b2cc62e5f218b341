import Glibc
package import NIOCore

/// One of two connections whose bytes are passed to each other; both are on one event loop.
///
/// A connection is read only while the other one takes bytes, so each direction holds about
/// `bufferSizeBytesMax` twice. When one ends, the other is closed once it has sent what it holds.
/// Handlers behind it neither read nor write any more.
package final class SpliceEnd: ChannelDuplexHandler, @unchecked Sendable {
    /// What is passed on.
    package typealias InboundIn = ByteBuffer
    /// What later handlers write is dropped unread.
    package typealias OutboundIn = NIOAny
    /// What the partner has read.
    package typealias OutboundOut = ByteBuffer

    /// The most that is read at once, and that may wait to be written before reading stops.
    package static let bufferSizeBytesMax = 256 << 10

    /// Lets a connection be quiet or stalled for any time, and ends a quiet one whose machine is gone.
    private static let tcpOptions: [(name: Int32, value: Int)] = [
        (TCP_NODELAY, 1), (TCP_USER_TIMEOUT, 0), (TCP_KEEPIDLE, 30), (TCP_KEEPINTVL, 10),
        (TCP_KEEPCNT, 3),
    ]

    /// `nil` once nothing more arrives on the connection.
    private var context: ChannelHandlerContext?
    private var partner: SpliceEnd?
    /// What arrived before there was a partner.
    private var early: [ByteBuffer] = []
    private var isReadingPaused = false
    /// Only a socket has options.
    private let isSocket: Bool

    /// Makes an end without a partner; a stream inside another connection is no socket.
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
        // A local socket has none of these.
        try? options.setOption(.socketOption(.so_keepalive), value: 1)
        for (name, value) in Self.tcpOptions {
            try? options.setOption(.tcpOption(NIOBSDSocket.Option(rawValue: name)), value: value)
        }
    }

    /// Ends the partner too.
    package func handlerRemoved(context: ChannelHandlerContext) { end() }

    /// Passes bytes on, or keeps them until `join`.
    package func channelRead(context: ChannelHandlerContext, data: NIOAny) {
        guard self.context != nil else { return }
        let bytes = unwrapInboundIn(data)
        if let partner { partner.send(bytes) } else { early.append(bytes) }
    }

    /// Flushes the partner.
    package func channelReadComplete(context: ChannelHandlerContext) { partner?.context?.flush() }

    /// Reads only while the partner has room.
    package func read(context: ChannelHandlerContext) {
        // What nobody will take is read and dropped: a connection that closes must read the end of TLS.
        let hasRoom = partner.map { $0.context?.channel.isWritable ?? true } ?? early.isEmpty
        isReadingPaused = !hasRoom && self.context != nil
        if !isReadingPaused { context.read() }
    }

    /// Drops what later handlers write.
    package func write(
        context: ChannelHandlerContext, data: NIOAny, promise: EventLoopPromise<Void>?
    ) {
        promise?.succeed()
    }

    /// Lets the partner read again.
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

    /// Ends the partner too.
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

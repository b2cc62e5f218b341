import Glibc
package import NIOCore

/// Turns a TCP connection into the frames that travel between the client and the task's node.
///
/// A frame is a 4-byte big-endian length and that many bytes. Length 0 ends one direction. So
/// half-closing works through TLS and relays, and a broken transport is not mistaken for EOF: the
/// TCP connection is reset then. Frames are passed on piece by piece, whatever their length.
///
/// The channel must allow half-closure.
final class ForwardFraming: ChannelDuplexHandler {
    typealias InboundIn = ByteBuffer
    typealias InboundOut = ByteBuffer
    typealias OutboundIn = ByteBuffer
    typealias OutboundOut = ByteBuffer

    private enum Output {
        /// Reading a frame's length prefix.
        case length(UInt32, missingCount: Int)
        case content(missingCount: Int)
        case ended

        static let nextFrame = Output.length(0, missingCount: 4)
    }

    private let delivered: () -> Void
    private var output = Output.nextFrame
    /// Whether the input's EOF was forwarded, or the connection broke without one.
    private var isInputOver = false

    /// Calls `delivered` once all remote data and its EOF are written to the TCP socket.
    init(delivered: @escaping () -> Void = {}) {
        self.delivered = delivered
    }

    // MARK: From the TCP connection

    func channelRead(context: ChannelHandlerContext, data: NIOAny) {
        let count = unwrapInboundIn(data).readableBytes
        guard count > 0 else { return }
        context.fireChannelRead(wrapInboundOut(ByteBuffer(integer: UInt32(count))))
        context.fireChannelRead(data)
    }

    func userInboundEventTriggered(context: ChannelHandlerContext, event: Any) {
        if event as? ChannelEvent == .inputClosed { endInput(context) }
    }

    func errorCaught(context: ChannelHandlerContext, error: any Error) {
        isInputOver = true
        context.fireErrorCaught(error)
    }

    func channelInactive(context: ChannelHandlerContext) {
        // Once our output is closed, NIO reports the peer's EOF only as `channelInactive`.
        if case .ended = output { endInput(context) }
        context.fireChannelInactive()
    }

    private func endInput(_ context: ChannelHandlerContext) {
        guard !isInputOver else { return }
        isInputOver = true
        context.fireChannelRead(wrapInboundOut(ByteBuffer(integer: UInt32(0))))
        context.fireChannelReadComplete()
    }

    // MARK: To the TCP connection

    func write(context: ChannelHandlerContext, data: NIOAny, promise: EventLoopPromise<Void>?) {
        var bytes = unwrapOutboundIn(data)
        while bytes.readableBytes > 0 { take(from: &bytes, context) }
        if let promise { context.write(wrapOutboundOut(ByteBuffer()), promise: promise) }
    }

    func close(context: ChannelHandlerContext, mode: CloseMode, promise: EventLoopPromise<Void>?) {
        isInputOver = true
        if case .ended = output { return context.close(mode: mode, promise: promise) }
        _ = (context.channel as? any SocketOptionProvider)?
            .setSoLinger(linger(l_onoff: 1, l_linger: 0))
        context.close(mode: mode, promise: promise)
    }

    private func take(from bytes: inout ByteBuffer, _ context: ChannelHandlerContext) {
        switch output {
        case .length(let begun, let missingCount):
            let length = begun << 8 | UInt32(bytes.readInteger(as: UInt8.self) ?? 0)
            if missingCount > 1 {
                output = .length(length, missingCount: missingCount - 1)
            } else if length > 0 {
                output = .content(missingCount: Int(length))
            } else {
                endOutput(context)
            }
        case .content(let missingCount):
            let count = min(missingCount, bytes.readableBytes)
            output =
                count < missingCount ? .content(missingCount: missingCount - count) : .nextFrame
            if let piece = bytes.readSlice(length: count) {
                context.write(wrapOutboundOut(piece), promise: nil)
            }
        case .ended:
            bytes.moveReaderIndex(to: bytes.writerIndex)
        }
    }

    private func endOutput(_ context: ChannelHandlerContext) {
        output = .ended
        context.writeAndFlush(wrapOutboundOut(ByteBuffer())).assumeIsolated().whenSuccess {
            [delivered] in
            context.close(mode: .output, promise: nil)
            delivered()
        }
    }
}

extension SpliceEnd {
    /// The `ForwardFraming` handler that goes before a `SpliceEnd` on a TCP connection.
    package static func framing(delivered: @escaping () -> Void = {}) -> any ChannelHandler {
        ForwardFraming(delivered: delivered)
    }
}

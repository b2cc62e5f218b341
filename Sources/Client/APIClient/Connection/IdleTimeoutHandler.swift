import NIOCore

/// Closes a connection on which a pending read has received nothing for too long.
///
/// Nodes send at least an empty line every 10 s on followed streams, so a much longer silence means
/// a hung node. Time spent in a pager does not count, since no read is pending then. Everything
/// runs on the connection's event loop.
final class IdleTimeoutHandler: ChannelDuplexHandler, @unchecked Sendable {
    typealias InboundIn = ByteBuffer
    typealias OutboundIn = ByteBuffer

    /// The number of timer ticks that make up the timeout; however long the client is suspended,
    /// that counts as at most one tick.
    static let partCount = 6

    private let part: TimeAmount
    private var isWaiting = false
    private var silentParts = 0
    private var timer: RepeatedTask?

    init(_ silenceMax: Duration) {
        part = TimeAmount(silenceMax / IdleTimeoutHandler.partCount)
    }

    func handlerAdded(context: ChannelHandlerContext) {
        let channel = context.channel
        timer = context.eventLoop.scheduleRepeatedTask(initialDelay: part, delay: part) { _ in
            guard self.isWaiting else { return }
            self.silentParts += 1
            if self.silentParts >= IdleTimeoutHandler.partCount { channel.close(promise: nil) }
        }
    }

    func handlerRemoved(context: ChannelHandlerContext) {
        timer?.cancel()
        timer = nil
    }

    func read(context: ChannelHandlerContext) {
        isWaiting = true
        context.read()
    }

    func channelRead(context: ChannelHandlerContext, data: NIOAny) {
        isWaiting = false
        silentParts = 0
        context.fireChannelRead(data)
    }
}

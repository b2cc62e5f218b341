import NIOCore
import NIOTLS

/// Reports a TLS handshake's success or failure, and enforces its timeout.
final class HandshakeWatch: ChannelInboundHandler {
    typealias InboundIn = ByteBuffer

    private let limit: TimeAmount
    private let protocolName: String
    private let ended: (StreamRefusal?) -> Void
    private var timer: Scheduled<Void>?
    private var hasEnded = false

    /// Makes a handler that calls `ended` once: with `nil` on success, otherwise with a refusal.
    init(
        limit: TimeAmount, speaking protocolName: String = StreamIdentity.protocolName,
        ended: @escaping (StreamRefusal?) -> Void
    ) {
        self.limit = limit
        self.protocolName = protocolName
        self.ended = ended
    }

    func handlerAdded(context: ChannelHandlerContext) {
        let channel = context.channel
        timer = context.eventLoop.assumeIsolated().scheduleTask(in: limit) { [self] in
            end(.slowHandshake)
            channel.close(promise: nil)
        }
    }

    func handlerRemoved(context: ChannelHandlerContext) {
        end(.failedHandshake)
    }

    func userInboundEventTriggered(context: ChannelHandlerContext, event: Any) {
        if case TLSUserEvent.handshakeCompleted(let name)? = event as? TLSUserEvent {
            let isRight = name == protocolName
            end(isRight ? nil : .otherProtocol)
            if !isRight { context.close(promise: nil) }
        }
        context.fireUserInboundEventTriggered(event)
    }

    func errorCaught(context: ChannelHandlerContext, error: any Error) {
        end(.failedHandshake)
        context.close(promise: nil)
    }

    private func end(_ refusal: StreamRefusal?) {
        guard !hasEnded else { return }
        hasEnded = true
        timer?.cancel()
        ended(refusal)
    }
}

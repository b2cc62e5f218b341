import Model
import NIOCore

/// Delivers received datagrams with their source addresses.
final class DatagramReader: ChannelInboundHandler {
    typealias InboundIn = AddressedEnvelope<ByteBuffer>

    private let deliver: ([UInt8], PeerAddress) -> Void

    init(deliver: @escaping ([UInt8], PeerAddress) -> Void) {
        self.deliver = deliver
    }

    func channelRead(context: ChannelHandlerContext, data: NIOAny) {
        let envelope = unwrapInboundIn(data)
        guard let source = PeerAddress(envelope.remoteAddress) else { return }
        deliver(Array(envelope.data.readableBytesView), source)
    }

    /// Ignores errors, such as a rejected datagram, so that the socket stays open.
    func errorCaught(context: ChannelHandlerContext, error: any Error) {}
}

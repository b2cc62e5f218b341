import NIOCore

/// The bytes before the TLS handshake that mark a blob connection.
///
/// They let the listener move the socket to another event loop before any TLS state exists. ALPN
/// then confirms the protocol, so tampering with them achieves nothing.
final class BlobPreamble: ChannelInboundHandler {
    typealias InboundIn = ByteBuffer
    typealias InboundOut = ByteBuffer
    typealias OutboundOut = ByteBuffer

    enum Role {
        /// The connecting end, which sends the preamble.
        case caller
        /// The server side, which passes on `alreadyRead`, the bytes that followed the preamble.
        case listener(alreadyRead: ByteBuffer)
    }

    /// The preamble, exactly as long as the prefix that `RecordGate` inspects.
    static let bytes = Array("BLOBS\n".utf8)

    private let role: Role

    init(_ role: Role) {
        self.role = role
    }

    func channelActive(context: ChannelHandlerContext) {
        switch role {
        case .caller:
            context.write(wrapOutboundOut(ByteBuffer(bytes: BlobPreamble.bytes)), promise: nil)
            context.fireChannelActive()
        case .listener(let bytes):
            context.fireChannelActive()
            guard bytes.readableBytes > 0 else { return }
            context.fireChannelRead(wrapInboundOut(bytes))
            context.fireChannelReadComplete()
        }
    }
}

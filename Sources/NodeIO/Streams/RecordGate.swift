import NIOCore

/// Routes a new stream by its first bytes: a TLS stream passes through, and a stream that starts
/// with `BlobPreamble` goes to `handOver`.
///
/// Any other stream is closed at once, without a reply.
///
/// Source: RFC 8446, sections 4 and 5.1: a handshake record with a ClientHello.
final class RecordGate: ChannelInboundHandler, RemovableChannelHandler {
    typealias InboundIn = ByteBuffer
    typealias InboundOut = ByteBuffer

    private var begun = ByteBuffer()
    private let refuse: () -> Void
    private let handOver: (ByteBuffer) -> Void

    /// The first bytes of a TLS ClientHello record; `nil` matches any byte.
    private static let pattern: [UInt8?] = [22, 3, nil, nil, nil, 1]

    /// Makes a gate that passes the bytes after a `BlobPreamble` to `handOver`, then closes the
    /// channel.
    init(refuse: @escaping () -> Void, handOver: @escaping (ByteBuffer) -> Void) {
        self.refuse = refuse
        self.handOver = handOver
    }

    func channelRead(context: ChannelHandlerContext, data: NIOAny) {
        var part = unwrapInboundIn(data)
        begun.writeBuffer(&part)
        if zip(begun.readableBytesView, BlobPreamble.bytes).allSatisfy(==) {
            guard begun.readSlice(length: BlobPreamble.bytes.count) != nil else { return }
            handOver(begun)
            return context.close(promise: nil)
        }
        let fits = zip(begun.readableBytesView, RecordGate.pattern).allSatisfy { byte, wanted in
            wanted.map { $0 == byte } ?? true
        }
        guard fits else {
            begun.clear()
            refuse()
            // Closing from this handler bypasses the TLS handler, so no alert is sent.
            return context.close(promise: nil)
        }
        guard begun.readableBytes >= RecordGate.pattern.count else { return }
        context.fireChannelRead(wrapInboundOut(begun))
        context.fireChannelReadComplete()
        context.pipeline.syncOperations.removeHandler(context: context, promise: nil)
    }
}

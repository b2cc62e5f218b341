import Model
import NIOCore

/// Delivers a stream's frames, and closes the stream on an invalid frame size.
final class FrameReader: ChannelInboundHandler {
    typealias InboundIn = ByteBuffer

    private var frames = FrameSplitter()
    private var hasRefused = false
    private var hasGrown = false
    /// The largest buffer that is kept between frames, in bytes.
    private static let keptSizeBytesMax = 64 << 10
    private let sizeBytesMax: () -> Int
    private let refuse: (StreamRefusal) -> Void
    private let deliver: ([UInt8]) -> Void

    /// - Parameters:
    ///   - sizeBytesMax: The longest frame that may come now.
    ///   - refuse: Called before the connection is closed for an invalid frame size.
    ///   - deliver: Called with each frame.
    init(
        sizeBytesMax: @escaping () -> Int, refuse: @escaping (StreamRefusal) -> Void,
        deliver: @escaping ([UInt8]) -> Void
    ) {
        self.sizeBytesMax = sizeBytesMax
        self.refuse = refuse
        self.deliver = deliver
    }

    func channelRead(context: ChannelHandlerContext, data: NIOAny) {
        guard !hasRefused else { return }
        frames.append(unwrapInboundIn(data).readableBytesView)
        do {
            while let frame = try frames.next(sizeBytesMax: sizeBytesMax()) {
                if frame.count > FrameReader.keptSizeBytesMax { hasGrown = true }
                deliver(frame)
            }
        } catch {
            frames = FrameSplitter()
            hasRefused = true
            refuse(.badFrame)
            return context.close(promise: nil)
        }
        // Release a buffer that grew for a large frame.
        guard hasGrown, frames.heldSizeBytes == 0 else { return }
        frames = FrameSplitter()
        hasGrown = false
    }

    func errorCaught(context: ChannelHandlerContext, error: any Error) {
        context.close(promise: nil)
    }
}

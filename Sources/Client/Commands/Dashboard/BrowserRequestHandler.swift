import NIOCore
import NIOHTTP1

/// A request that has arrived completely.
struct BrowserRequest: Sendable {
    /// The maximum size of a request body; the dashboard sends only a few fields.
    static let bodySizeBytesMax = 64 << 10

    let head: HTTPRequestHead
    var body = ByteBuffer()
    /// Whether the body exceeded the limit; the rest of it was not read.
    var isTooLarge = false
}

/// Assembles the HTTP requests of one connection, and closes the connection if a request arrives
/// too slowly.
///
/// NIO's pipelining handler, which precedes this handler, holds each request back until the
/// previous one is answered.
final class BrowserRequestHandler: ChannelDuplexHandler {
    typealias InboundIn = HTTPServerRequestPart
    typealias OutboundIn = HTTPServerResponsePart

    /// How long a connection may take to send a whole request, from its start or the last response.
    private static let requestWaitMax: TimeAmount = .seconds(60)

    private let requests: AsyncStream<BrowserRequest>.Continuation
    private var partial: BrowserRequest?
    private var timer: Scheduled<Void>?

    init(_ requests: AsyncStream<BrowserRequest>.Continuation) {
        self.requests = requests
    }

    func handlerAdded(context: ChannelHandlerContext) {
        awaitRequest(on: context.channel)
    }

    func handlerRemoved(context: ChannelHandlerContext) {
        timer?.cancel()
        requests.finish()
    }

    func channelRead(context: ChannelHandlerContext, data: NIOAny) {
        switch unwrapInboundIn(data) {
        case .head(let head): partial = BrowserRequest(head: head)
        case .body(let bytes):
            partial?.body.writeImmutableBuffer(bytes)
            guard partial?.body.readableBytes ?? 0 > BrowserRequest.bodySizeBytesMax else { return }
            partial?.isTooLarge = true
            deliver()
        case .end: deliver()
        }
    }

    func write(context: ChannelHandlerContext, data: NIOAny, promise: EventLoopPromise<Void>?) {
        if case .end = unwrapOutboundIn(data) { awaitRequest(on: context.channel) }
        context.write(data, promise: promise)
    }

    func errorCaught(context: ChannelHandlerContext, error: any Error) {
        context.close(promise: nil)
    }

    private func deliver() {
        guard let request = partial.take() else { return }
        timer?.cancel()
        requests.yield(request)
    }

    private func awaitRequest(on channel: any Channel) {
        timer?.cancel()
        timer = channel.eventLoop.scheduleTask(in: Self.requestWaitMax) {
            channel.close(promise: nil)
        }
    }
}

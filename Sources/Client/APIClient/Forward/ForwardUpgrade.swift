import AsyncHTTPClient
import ControlAPI
import NIOCore
import NIOHTTP1
import Splice

/// Upgrades an API connection to a port forward, and splices it to a local connection.
final class ForwardUpgrade: ChannelInboundHandler, RemovableChannelHandler,
    NIOHTTPClientProtocolUpgrader
{
    typealias InboundIn = HTTPClientResponsePart
    typealias OutboundOut = HTTPClientRequestPart

    /// The node's response when it refuses the upgrade.
    struct Refused: Error {
        let status: HTTPResponseStatus
        var body = ByteBuffer()
    }

    let supportedProtocol = APIPaths.forwardProtocol
    let requiredUpgradeHeaders: [String] = []

    private let local: SpliceEnd
    /// The promise of the upgrade's result; `nil` once completed.
    private var outcome: EventLoopPromise<Void>?
    private var refusal: Refused?

    /// The maximum number of bytes read from the node's error response when it refuses the HTTP
    /// upgrade.
    private static let refusalSizeBytesMax = 64 << 10

    private init(local: SpliceEnd, outcome: EventLoopPromise<Void>) {
        self.local = local
        self.outcome = outcome
    }

    /// Sends the upgrade request; call it on the event loop of both connections.
    ///
    /// - Returns: A future that fails with `Refused`, or with the connection's error.
    static func begin(
        _ request: HTTPRequestHead, on channel: any NIOCore.Channel, joining local: SpliceEnd
    ) -> EventLoopFuture<Void> {
        let outcome = channel.eventLoop.makePromise(of: Void.self)
        let upgrade = ForwardUpgrade(local: local, outcome: outcome)
        do {
            let pipeline = channel.pipeline.syncOperations
            try pipeline.addHTTPClientHandlers(
                leftOverBytesStrategy: .forwardBytes,
                withClientUpgrade: (upgraders: [upgrade], completionHandler: { _ in }))
            try pipeline.addHandler(upgrade)
        } catch {
            upgrade.outcome.take()?.fail(error)
            return outcome.futureResult
        }
        channel.write(HTTPClientRequestPart.head(request), promise: nil)
        channel.writeAndFlush(HTTPClientRequestPart.end(nil), promise: nil)
        let timer = channel.eventLoop.assumeIsolated().scheduleTask(
            in: .init(Connection.answerWait)
        ) {
            upgrade.outcome.take()?.fail(HTTPClientError.deadlineExceeded)
        }
        return outcome.futureResult.always { _ in timer.cancel() }
    }

    // MARK: An upgrade

    func addCustom(upgradeRequestHeaders: inout HTTPHeaders) {}

    func shouldAllowUpgrade(upgradeResponse: HTTPResponseHead) -> Bool { outcome != nil }

    func upgrade(context: ChannelHandlerContext, upgradeResponse: HTTPResponseHead)
        -> EventLoopFuture<Void>
    {
        let (pipeline, end) = (context.pipeline.syncOperations, SpliceEnd())
        let result = Result {
            try pipeline.addHandler(end, position: .before(self))
            end.join(local)
        }
        outcome.take()?.completeWith(result)
        return context.eventLoop.makeCompletedFuture(result)
    }

    // MARK: Anything else

    func channelRead(context: ChannelHandlerContext, data: NIOAny) {
        switch unwrapInboundIn(data) {
        case .head(let head): refusal = Refused(status: head.status)
        case .body(let bytes):
            guard refusal?.body.readableBytes ?? 0 < Self.refusalSizeBytesMax else { return }
            refusal?.body.writeImmutableBuffer(bytes)
        case .end: if let refusal { outcome.take()?.fail(refusal) }
        }
    }

    func errorCaught(context: ChannelHandlerContext, error: any Error) {
        outcome.take()?.fail(error)
    }

    func channelInactive(context: ChannelHandlerContext) {
        outcome.take()?.fail(HTTPClientError.remoteConnectionClosed)
    }
}

extension Connection {
    /// Joins a local connection, which lives on `loop`, to a port of a task.
    func forward(
        _ local: SpliceEnd, on loop: any EventLoop, to port: UInt16, of task: String,
        rank: Int? = nil
    ) async throws {
        let path = APIPaths.path(APIPaths.forward(task, port: port), rank: rank)
        do {
            try await withNode { try await $0.upgrade(path, joining: local, on: loop) }
        } catch let refused as ForwardUpgrade.Refused {
            throw refusal(refused.status, refused.body)
        }
    }

    /// Tests whether a task's port can be forwarded, and throws the error that a real connection
    /// would get.
    package func checkForwarding(to port: UInt16, of task: String) async throws {
        do {
            try await ask(.POST, APIPaths.forward(task, port: port))
        } catch let error as ServerError where error.status == 426 {
            // Status 426: access is granted, and only the upgrade is missing.
        }
    }
}

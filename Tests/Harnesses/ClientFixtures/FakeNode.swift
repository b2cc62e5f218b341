import ControlAPI
import Foundation
import NIOCore
import NIOHTTP1
import NIOPosix
import Synchronization

@testable import APIClient

/// A fake node API on loopback, whose replies the test scripts.
final class FakeNode: Sendable {
    struct Request: Sendable {
        let path: String
        let bytes: [UInt8]
        let headers: HTTPHeaders

        var body: String { String(decoding: bytes, as: UTF8.self) }
    }

    enum Answer: Sendable {
        /// Replies with this HTTP status and a complete body.
        case whole(Int, String)
        /// Status 200, and a task list that has left out this many tasks.
        case list([TaskView], omittedCount: Int)
        /// Status 200, and a binary body.
        case bytes([UInt8])
        /// Sends the start of a body, then stalls.
        case begun(String)
        /// Sends the start of a body, then closes the connection.
        case broken(String)
        /// Status 200 with these headers and an endless body, sent as fast as the client reads.
        case endless(HTTPHeaders)
        /// No reply; the connection stays open.
        case silence
        /// No reply; the connection is closed.
        case end
    }

    /// The requests received so far.
    private let heard = Mutex<[Request]>([])
    /// The bytes of endless bodies that were sent so far.
    let streamedBytes = Atomic(0)
    /// How many connections have ended.
    let closedCount = Atomic(0)
    private let answer: @Sendable (Request, _ number: Int) throws -> Answer
    /// The headers of every response.
    private let headers: HTTPHeaders

    private init(version: String?, _ answer: @escaping @Sendable (Request, Int) throws -> Answer) {
        self.answer = answer
        headers = version.map { [APIPaths.versionHeader: $0] } ?? [:]
    }

    var requests: [Request] { heard.withLock { $0 } }

    /// Runs `body` with a fake node, which replies by calling `answer` with each request and its
    /// index; its responses state `version`, if any.
    static func run(
        version: String? = BuildStamp.ownVersion.description,
        answering answer: @escaping @Sendable (Request, _ number: Int) throws -> Answer,
        _ body: (FakeNode, Connection) async throws -> Void
    ) async throws {
        let node = FakeNode(version: version, answer)
        let server = try await ServerBootstrap(group: MultiThreadedEventLoopGroup.singleton)
            .childChannelInitializer { channel in
                channel.closeFuture.whenComplete { _ in node.closedCount.add(1, ordering: .relaxed)
                }
                return channel.pipeline.configureHTTPServerPipeline().flatMapThrowing {
                    try channel.pipeline.syncOperations.addHandler(Handler(node: node))
                }
            }
            .bind(host: "127.0.0.1", port: 0).get()
        do {
            let port = server.localAddress?.port ?? 0
            try await body(node, try Connection("127.0.0.1:\(port)", environment: [:]))
        } catch {
            try await server.close()
            throw error
        }
        try await server.close()
    }

    /// An error reply in a node's format.
    static func refusal(_ status: Int, _ code: String) throws -> Answer {
        .whole(status, try text(ErrorBody(code: code, message: "this node says \(code)")))
    }

    static func text(_ value: some Encodable) throws -> String {
        String(decoding: try JSONEncoder().encode(value), as: UTF8.self)
    }

    private func answer(to request: Request) -> Answer {
        let number = heard.withLock {
            $0.append(request)
            return $0.count - 1
        }
        return (try? answer(request, number)) ?? .end
    }

    private final class Handler: ChannelInboundHandler {
        typealias InboundIn = HTTPServerRequestPart
        typealias OutboundOut = HTTPServerResponsePart

        private let node: FakeNode
        private var path = ""
        private var body: [UInt8] = []
        private var headers = HTTPHeaders()

        init(node: FakeNode) {
            self.node = node
        }

        func channelRead(context: ChannelHandlerContext, data: NIOAny) {
            switch unwrapInboundIn(data) {
            case .head(let head): (path, body, headers) = (head.uri, [], head.headers)
            case .body(let bytes): body += bytes.readableBytesView
            case .end:
                reply(node.answer(to: Request(path: path, bytes: body, headers: headers)), context)
            }
        }

        private func reply(_ answer: Answer, _ context: ChannelHandlerContext) {
            switch answer {
            case .silence: break
            case .end: context.close(promise: nil)
            case .begun(let text): write(200, Array(text.utf8), context)
            case .broken(let text):
                write(200, Array(text.utf8), context)
                context.close(promise: nil)
            case .endless(let headers):
                var head = HTTPResponseHead(version: .http1_1, status: .ok, headers: headers)
                head.headers.add(contentsOf: node.headers)
                context.write(wrapOutboundOut(.head(head)), promise: nil)
                Task { [node, channel = context.channel] in
                    let block = ByteBuffer(repeating: UInt8(ascii: "x"), count: 1 << 16)
                    while true {
                        try await channel.writeAndFlush(OutboundOut.body(.byteBuffer(block))).get()
                        node.streamedBytes.add(block.readableBytes, ordering: .relaxed)
                    }
                }
            case .whole(let status, let text): finish(status, Array(text.utf8), context)
            case .list(let tasks, let omittedCount):
                let lines = tasks.compactMap { try? FakeNode.text($0) + "\n" }.joined()
                finish(
                    200, Array(lines.utf8), context, [TaskWindow.omittedHeader: "\(omittedCount)"])
            case .bytes(let bytes): finish(200, bytes, context)
            }
        }

        private func finish(
            _ status: Int, _ bytes: [UInt8], _ context: ChannelHandlerContext,
            _ headers: HTTPHeaders = [:]
        ) {
            write(status, bytes, context, headers)
            let channel = context.channel
            context.writeAndFlush(wrapOutboundOut(.end(nil))).whenComplete { _ in
                channel.close(promise: nil)
            }
        }

        private func write(
            _ status: Int, _ bytes: [UInt8], _ context: ChannelHandlerContext,
            _ headers: HTTPHeaders = [:]
        ) {
            var head = HTTPResponseHead(
                version: .http1_1, status: HTTPResponseStatus(statusCode: status),
                headers: ["connection": "close"])
            head.headers.add(contentsOf: Array(node.headers) + headers)
            context.write(wrapOutboundOut(.head(head)), promise: nil)
            context.writeAndFlush(
                wrapOutboundOut(.body(.byteBuffer(ByteBuffer(bytes: bytes)))), promise: nil)
        }
    }
}

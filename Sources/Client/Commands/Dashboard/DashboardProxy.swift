import APIClient
import AsyncHTTPClient
import Glibc
import NIOCore
import NIOHTTP1
import NIOPosix
import Synchronization

/// The HTTP server on loopback through which a browser reaches a node's dashboard.
///
/// `DashboardGate` decides about each request. The node's token is added here, and never reaches the
/// browser.
final class DashboardProxy: Sendable {
    private typealias Browser = (channel: any Channel, requests: AsyncStream<BrowserRequest>)

    private static let host = "127.0.0.1"
    /// The only headers of a browser that reach the node.
    private static let forwardedHeaders: Set = [
        "accept", "content-type", "last-event-id", "if-none-match", "range",
    ]

    private let node: Connection
    private let gate: Mutex<DashboardGate>
    private let listener: any Channel
    private let browsers: AsyncStream<Browser>
    private let connections: BrowserConnections
    private let numbers = SweepNumbers()

    /// Listens on a port, or on a free one if it is 0; `renewal` tells how to get a new link.
    ///
    /// - Throws: `IOError` if the port cannot be bound.
    init(to node: Connection, port: Int, renewal: String) async throws {
        let (browsers, accepted) = AsyncStream<Browser>.makeStream()
        let connections = BrowserConnections()
        listener = try await ServerBootstrap(group: MultiThreadedEventLoopGroup.singleton)
            .serverChannelOption(.socketOption(.so_reuseaddr), value: 1)
            .childChannelOption(.tcpOption(.tcp_nodelay), value: 1)
            .childChannelInitializer { channel in
                channel.eventLoop.makeCompletedFuture {
                    let (requests, arrived) = AsyncStream<BrowserRequest>.makeStream()
                    try channel.pipeline.syncOperations.configureHTTPServerPipeline()
                    try channel.pipeline.syncOperations.addHandler(BrowserRequestHandler(arrived))
                    connections.add(channel)
                    accepted.yield((channel, requests))
                }
            }
            .bind(to: try SocketAddress(ipAddress: Self.host, port: port)).get()
        listener.closeFuture.whenComplete { _ in accepted.finish() }
        (self.node, self.browsers, self.connections) = (node, browsers, connections)
        gate = Mutex(DashboardGate(renewal: renewal))
    }

    var port: Int { listener.localAddress?.port ?? 0 }

    /// Makes a one-time link; with `user`, only that local user can use it.
    func makeLink(for user: uid_t? = nil) -> String {
        "http://\(Self.host):\(port)" + gate.withLock { $0.makeLink(for: user, at: .now) }
    }

    /// Serves until `stop` is called or the calling Swift task is canceled.
    func run() async {
        await withDiscardingTaskGroup { group in
            for await browser in browsers { group.addTask { await self.serve(browser) } }
            stop()
        }
    }

    /// Closes the listener and all connections.
    func stop() {
        listener.close(promise: nil)
        connections.closeAll()
    }

    /// Answers the requests on a browser connection; closing the connection cancels any pending
    /// request to the node.
    private func serve(_ browser: Browser) async {
        await withDiscardingTaskGroup { group in
            group.addTask {
                defer { browser.channel.close(promise: nil) }
                for await request in browser.requests {
                    do { try await self.answer(request, on: browser.channel) } catch { return }
                }
            }
            try? await browser.channel.closeFuture.get()
            group.cancelAll()
        }
    }

    private func answer(_ request: BrowserRequest, on channel: any Channel) async throws {
        let response = BrowserResponse(request: request.head, channel: channel)
        guard !request.isTooLarge else {
            let text = "The request body is larger than \(BrowserRequest.bodySizeBytesMax) bytes."
            return try await response.refuse(
                .init(status: .payloadTooLarge, code: "too_large", message: text))
        }
        let verdict = gate.withLock { gate in
            gate.judge(request.head, at: .now) { LoopbackPeer.user(of: channel) }
        }
        switch verdict {
        case .refuse(let refusal): try await response.refuse(refusal)
        case .enter(let location, let cookie):
            try await response.redirect(to: location, cookie: cookie)
        case .forward(let target):
            connections.noteSession(on: channel)
            try await forward(request, to: target, response)
        case .readNumbers(let array, let file):
            connections.noteSession(on: channel)
            switch await numbers.read(file, of: array, from: node) {
            case .success(let table): try await response.send(json: table)
            case .failure(let refusal): try await response.refuse(refusal)
            }
        }
    }

    private func forward(
        _ request: BrowserRequest, to target: String, _ response: BrowserResponse
    ) async throws {
        let headers = request.head.headers.filter {
            Self.forwardedHeaders.contains($0.name.lowercased())
        }
        let answer: HTTPClientResponse
        do {
            answer = try await node.relay(
                request.head.method, target, headers: HTTPHeaders(headers),
                body: request.head.method == .GET ? nil : request.body,
                connectionCountMax: BrowserConnections.countMax)
        } catch {
            let message = (error as? Unreachable)?.message ?? "\(error)"
            return try await response.refuse(
                .init(status: .badGateway, code: "unreachable", message: message))
        }
        try await response.relay(answer, isData: target.hasPrefix("/v1/"))
    }
}

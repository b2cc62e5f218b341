import ControlAPI
import Foundation
import Glibc
import NIOCore
import NIOHTTP1
import NIOPosix
import Synchronization
import TestSupport
import Testing

@testable import APIClient
@testable import Client
@testable import ClientFixtures
@testable import Submission
@testable import Workspace

/// `client dashboard`'s proxy, on a real listener in front of a fake node.
@Suite(.sharesCore, .timeLimit(.minutes(30))) struct DashboardProxyTests {
    /// A request: its first line, and the headers that differ from the dashboard's own.
    ///
    /// `~` stands for the session's path, and an empty value leaves a header out.
    struct Row: CustomTestStringConvertible {
        let line: String
        let headers: [String: String]
        let status: Int
        /// What the node must receive; `nil` if it must receive nothing.
        let path: String?

        init(_ line: String, _ headers: [String: String] = [:], _ status: Int) {
            (self.line, self.headers, self.status, path) = (line, headers, status, nil)
        }

        init(_ line: String, _ headers: [String: String] = [:], to path: String) {
            (self.line, self.headers, status, self.path) = (line, headers, 200, path)
        }

        var testDescription: String { "\(line) \(headers)" }
    }

    static let rows: [Row] = [
        Row("GET ~/", ["origin": "", "sec-fetch-site": "none"], to: "/"),
        Row("GET ~/app.js", to: "/app.js"),
        Row("GET ~/v1/tasks?search=a%20b/../c", to: "/v1/tasks?search=a%20b/../c"),
        Row("GET ~/v1/trees/sha256%3Aab/file?path=a", to: "/v1/trees/sha256:ab/file?path=a"),
        Row("POST ~/v1/tasks/ab_1/cancel", to: "/v1/tasks/ab_1/cancel"),
        Row("POST ~/v1/tasks/ab/update", to: "/v1/tasks/ab/update"),
        // The client reads a sweep's numbers itself, and only for a session.
        Row("GET ~/numbers/ab", [:], 400), Row("GET ~/numbers/ab?read=", [:], 400),
        Row("GET ~/numbers/ab?read=a", ["cookie": ""], 401),
        Row("GET ~/numbers/..%2Ftokens?read=a", [:], 403),
        Row("POST ~/numbers/ab?read=a", [:], 403),
        // Requests through an ssh tunnel have another port, and are allowed.
        Row(
            "POST ~/v1/nodes/b/drain", ["host": "localhost:9", "origin": "http://localhost:9"],
            to: "/v1/nodes/b/drain"),
        // Other local users lack the session's path or cookie, and are refused.
        Row("GET /", [:], 401), Row("GET /v1/nodes", [:], 401),
        Row("GET /s/0123456789abcdef0123456789abcdef/v1/nodes", [:], 401),
        Row("GET ~/v1/nodes", ["cookie": ""], 401),
        Row("GET ~/v1/nodes", ["cookie": "magpie_session=0123456789abcdef0123456789abcdef"], 401),
        Row("GET /open/", [:], 410),
        // Requests from other websites are refused.
        Row("GET ~/v1/nodes", ["host": "rebound.example:7", "origin": ""], 403),
        Row("GET ~/v1/nodes", ["host": "127.0.0.1.example", "origin": ""], 403),
        Row("GET ~/v1/nodes", ["host": "localhost:7@example", "origin": ""], 403),
        Row("GET ~/v1/nodes", ["host": "", "origin": ""], 403),
        Row("GET ~/v1/nodes", ["origin": "http://127.0.0.1:8"], 403),
        Row("GET ~/v1/nodes", ["origin": "null"], 403),
        Row("GET ~/v1/nodes", ["origin": "", "sec-fetch-site": "same-site"], 403),
        Row("GET ~/v1/nodes", ["origin": "", "sec-fetch-site": "cross-site"], 403),
        Row("POST ~/v1/tasks/ab/cancel", ["origin": ""], 403),
        Row("OPTIONS ~/v1/nodes", [:], 403),
        // Even a stolen session cannot submit tasks, run commands or manage tokens.
        Row("POST ~/v1/tasks", [:], 403), Row("POST ~/v1/tasks/ab/exec", [:], 403),
        Row("POST ~/v1/api-tokens", [:], 403), Row("GET ~/v1/tokens", [:], 403),
        Row("POST ~/v1/nodes/b/evict", [:], 403), Row("DELETE ~/v1/schedules/a", [:], 403),
        Row("POST ~/v1/schedules/a/runs", [:], 403), Row("POST ~/app.js", [:], 403),
        Row("POST ~/v1/limits/change", [:], 403),
        Row("POST ~/v1/tasks//cancel", [:], 403), Row("POST ~/v1/tasks/../cancel", [:], 403),
        Row("POST ~/v1/tasks/%2e/cancel", [:], 403),
        Row("POST ~/v1/tasks/ab%2Fexec%3F/cancel", [:], 403),
        Row("GET ~/v1/tasks/..%2Ftokens", [:], 403), Row("GET ~/v1/tasks/%252e%252e", [:], 403),
        Row("GET ~/v1/%ff/nodes", [:], 403), Row("GET ~/v1%2Ftokens%3F.js", [:], 403),
        Row("POST ~/v1/tasks?/ab/cancel", [:], 403), Row("POST ~/v1/tasks#/cancel", [:], 400),
        Row("GET http://127.0.0.1:7~/v1/nodes", [:], 400),
    ]

    @Test(arguments: rows)
    func `only the page's own requests reach the node`(row: Row) async throws {
        try await Browser.run { browser, node in
            let answer = try await browser.ask(row.line, row.headers)
            #expect(answer.hasPrefix("HTTP/1.1 \(row.status) "))
            #expect(node.requests.map(\.path) == [row.path].compactMap { $0 })
            let names = node.requests.flatMap { $0.headers.map { $0.name.lowercased() } }
            let allowed = ["host", "accept", "content-length", APIPaths.versionHeader]
            #expect(Set(names).isSubset(of: allowed))
        }
    }

    @Test func `a link works once, and one for the browser only for its user`() async throws {
        try await Browser.run { browser, _ in
            let (own, foreign) = (browser.link(for: geteuid()), browser.link(for: geteuid() + 1))
            let steps: [(String, [String: String], String)] = [
                (foreign, [:], "410 Gone"), (own, ["sec-purpose": "prefetch"], "403 Forbidden"),
                (own, ["sec-fetch-site": "cross-site"], "403 Forbidden"),
                (own, [:], "/; HttpOnly; SameSite=Strict"), (own, [:], "Press Enter, then open"),
            ]
            for (link, headers, expected) in steps {
                let answer = try await browser.ask("GET \(link)", headers)
                #expect(answer.contains(expected))
            }
        }
    }

    @Test func `links expire, and sessions are separate and bounded`() throws {
        var sessions = DashboardSessions()
        let now = ContinuousClock.now
        let late = sessions.makeLink(at: now - DashboardSessions.linkLifetime)
        #expect(sessions.redeem(late, at: now) { nil } == nil)
        var all: [DashboardSessions.Session] = []
        func admits(_ path: Int, _ cookie: Int) -> Bool {
            sessions.admit(path: all[path].path.text, cookies: ["x", all[cookie].cookie.text[...]])
        }
        for _ in 0...DashboardSessions.sessionCountMax {
            let session = sessions.redeem(sessions.makeLink(at: now), at: now) { nil }
            all.append(try #require(session))
            _ = admits(0, 0)
        }
        #expect(
            [admits(0, 0), admits(1, 1), admits(2, 2), admits(2, 3)] == [true, false, true, false])
    }

    @Test func `a stream has back-pressure, and closes when the browser does`() async throws {
        let granting: HTTPHeaders = ["set-cookie": "a=b", "access-control-allow-origin": "*"]
        try await Browser.run(answer: .endless(granting)) { browser, node in
            try await browser.send("GET ~/v1/tasks/ab/logs") { inbound in
                var reader = inbound.makeAsyncIterator()
                let head = String(buffer: try #require(try await reader.next())).prefix(1_000)
                #expect(head.contains("content-security-policy: sandbox"))
                #expect(!head.contains("set-cookie") && !head.contains("access-control"))
                // Wait until the node stops sending. Without back-pressure, it would send more than
                // 256 MiB.
                var (before, sent) = (-1, 0)
                while sent != before, sent < 256 << 20 {
                    try await Task.sleep(for: .milliseconds(300))
                    (before, sent) = (sent, node.streamedBytes.load(ordering: .relaxed))
                }
                #expect(sent == before)
            }
        }
        try await Browser.run(answer: .begun("quiet")) { browser, node in
            try await browser.send("GET ~/v1/events") { _ = try await $0.first { _ in true } }
            try await eventually("the node sees the end") {
                node.closedCount.load(ordering: .relaxed) > 0
            }
        }
    }

    @Test func `a node that fails is never shown as a complete answer`() async throws {
        try await Browser.run(answer: .end) { browser, _ in
            let answer = try await browser.ask("GET ~/v1/nodes")
            #expect(answer.hasPrefix("HTTP/1.1 502 ") && answer.contains(#""code":"unreachable""#))
        }
        try await Browser.run(answer: .broken("part")) { browser, _ in
            let answer = try await browser.ask("GET ~/v1/events")
            #expect(!answer.hasSuffix("0\r\n\r\n"))
        }
    }

    @Test func `a large body is refused, and idle connections are evicted`() async throws {
        try await Browser.run { browser, node in
            var idle: [any Channel] = []
            for _ in 0..<BrowserConnections.countMax {
                idle.append(
                    try await ClientBootstrap(group: MultiThreadedEventLoopGroup.singleton)
                        .connect(host: "127.0.0.1", port: browser.proxy.port).get())
            }
            let body = String(repeating: "x", count: BrowserRequest.bodySizeBytesMax + 1)
            let answer = try await browser.ask("POST ~/v1/tasks/ab/retry", body: body)
            #expect(answer.hasPrefix("HTTP/1.1 413 ") && node.requests.isEmpty)
            try await eventually("one is closed") { !idle.allSatisfy(\.isActive) }
        }
    }
}

/// A fake browser that sends raw requests to the proxy, within one session.
private struct Browser {
    let proxy: DashboardProxy
    private var (path, cookie) = ("", "")

    static func run(
        answer: FakeNode.Answer = .whole(200, "{}"),
        _ body: (Browser, FakeNode) async throws -> Void
    ) async throws {
        try await FakeNode.run(answering: { _, _ in answer }) { node, connection in
            let proxy = try await DashboardProxy(to: connection, port: 0, renewal: "Press Enter")
            async let _ = proxy.run()
            defer { proxy.stop() }
            var browser = Browser(proxy: proxy)
            let entry = try await browser.ask("GET \(browser.link(for: nil))")
            let found = try #require(
                entry.firstMatch(of: /set-cookie: (.*); Path=(\/s\/\w{32})\/;/))
            (browser.cookie, browser.path) = (String(found.1), String(found.2))
            try await body(browser, node)
        }
    }

    private init(proxy: DashboardProxy) {
        self.proxy = proxy
    }

    func link(for user: uid_t?) -> String { URL(string: proxy.makeLink(for: user))?.path ?? "" }

    /// Returns all that the proxy sends until it closes the connection.
    func ask(_ line: String, _ headers: [String: String] = [:], body: String = "") async throws
        -> String
    {
        try await send(line, headers, body: body) { inbound in
            try await inbound.reduce("") { $0 + String(buffer: $1) }
        }
    }

    func send<Value>(
        _ line: String, _ headers: [String: String] = [:], body: String = "",
        read: (NIOAsyncChannelInboundStream<ByteBuffer>) async throws -> Value
    ) async throws -> Value {
        let usual = [
            "host": "127.0.0.1:7", "origin": "http://127.0.0.1:7", "sec-fetch-site": "same-origin",
            "cookie": "a=b; \(cookie)", "accept": "*/*", "authorization": "Bearer other",
            "connection": "close", "content-length": "\(body.utf8.count)",
        ]
        let fields = usual.merging(headers) { $1 }.filter { !$0.value.isEmpty }
        let head = "\(line.replacing("~", with: path)) HTTP/1.1\r\n"
        let request = head + fields.map { "\($0): \($1)\r\n" }.joined() + "\r\n" + body
        let connection = try await ClientBootstrap(group: MultiThreadedEventLoopGroup.singleton)
            .connect(host: "127.0.0.1", port: proxy.port) { channel in
                channel.eventLoop.makeCompletedFuture {
                    try NIOAsyncChannel<ByteBuffer, ByteBuffer>(
                        wrappingChannelSynchronously: channel)
                }
            }
        return try await connection.executeThenClose { inbound, outbound in
            try await outbound.write(ByteBuffer(string: request))
            return try await read(inbound)
        }
    }
}

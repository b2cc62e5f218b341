import AsyncHTTPClient
import ControlAPI
import Foundation
import NIOCore
import NIOHTTP1

/// Writes the response to one request of a browser.
struct BrowserResponse {
    /// The node's response headers that are not relayed to the browser: hop-by-hop headers, cookies
    /// and authentication challenges.
    private static let droppedHeaders: Set = [
        "connection", "keep-alive", "transfer-encoding", "upgrade", "trailer", "set-cookie",
        "www-authenticate",
    ]
    /// Headers that keep other sites from framing or embedding a response, or learning its URL.
    private static let isolationHeaders = [
        ("x-content-type-options", "nosniff"), ("x-frame-options", "DENY"),
        ("referrer-policy", "same-origin"), ("cross-origin-opener-policy", "same-origin"),
        ("cross-origin-resource-policy", "same-origin"),
    ]
    /// Headers for data responses: a task's output must not run as a page, or be cached.
    private static let dataHeaders = [
        ("content-security-policy", "sandbox"), ("cache-control", "no-store"),
    ]

    let request: HTTPRequestHead
    let channel: any Channel

    /// Sends an error and closes the connection; the error is text if the request accepts HTML, and
    /// otherwise API JSON.
    func refuse(_ refusal: DashboardGate.Refusal) async throws {
        if request.headers["accept"].contains(where: { $0.contains("text/html") }) {
            return try await finish(
                refusal.status, ["content-type": "text/plain; charset=utf-8"],
                ByteBuffer(string: refusal.message + "\n"))
        }
        try await send(
            json: ErrorBody(code: refusal.code, message: refusal.message), status: refusal.status)
    }

    /// Sends a value as JSON, and closes the connection.
    func send(json value: some Encodable, status: HTTPResponseStatus = .ok) async throws {
        let body = try JSONEncoder().encode(value)
        try await finish(status, ["content-type": "application/json"], ByteBuffer(bytes: body))
    }

    /// Sets the session cookie, redirects the browser to `location`, and closes the connection.
    func redirect(to location: String, cookie: String) async throws {
        try await finish(.seeOther, ["location": location, "set-cookie": cookie], ByteBuffer())
    }

    /// Relays the node's response to the browser, reading no faster than the browser does.
    ///
    /// - Throws: If either connection fails. The response is then incomplete, and the caller must
    ///   close the browser's connection.
    func relay(_ response: HTTPClientResponse, isData: Bool) async throws {
        let headers = response.headers.filter { header in
            let name = header.name.lowercased()
            return !Self.droppedHeaders.contains(name) && !name.hasPrefix("access-control-")
        }
        try await begin(response.status, HTTPHeaders(headers), isData: isData)
        for try await bytes in response.body { try await send(.body(.byteBuffer(bytes))) }
        try await send(.end(nil))
        if !request.isKeepAlive { try await channel.close() }
    }

    private func finish(
        _ status: HTTPResponseStatus, _ headers: HTTPHeaders, _ body: ByteBuffer
    ) async throws {
        var headers = headers
        headers.add(name: "content-length", value: "\(body.readableBytes)")
        headers.add(name: "connection", value: "close")
        try await begin(status, headers, isData: true)
        if request.method != .HEAD { try await send(.body(.byteBuffer(body))) }
        try await send(.end(nil))
        try await channel.close()
    }

    private func begin(
        _ status: HTTPResponseStatus, _ headers: HTTPHeaders, isData: Bool
    ) async throws {
        var head = HTTPResponseHead(version: request.version, status: status, headers: headers)
        for (name, value) in Self.isolationHeaders + (isData ? Self.dataHeaders : []) {
            head.headers.replaceOrAdd(name: name, value: value)
        }
        try await send(.head(head))
    }

    /// Writes a part, and returns once the kernel has it.
    private func send(_ part: HTTPServerResponsePart) async throws {
        try await channel.writeAndFlush(part).get()
    }
}

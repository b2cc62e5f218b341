import AsyncHTTPClient
import Dispatch
import Glibc
import Model
import NIOCore
import NIOHTTP1
import NIOPosix
import NIOSSL

/// Posts one message over HTTP, within `PostRules`.
///
/// It connects to the address that it has checked, so a second lookup cannot lead elsewhere.
struct MessagePoster: Sendable {
    /// The longest wait for a connection, and for the service's answer.
    private static let (connectWait, answerWait): (TimeAmount, TimeAmount) = (
        .seconds(4), .seconds(10)
    )
    /// How many of a host's addresses are tried.
    private static let addressesMax = 2

    let rules: PostRules

    /// Posts a message; returns `nil` if the service has accepted it.
    func post(_ text: String, to destination: Destination, nodeIPs: [[UInt8]]) async -> PostFailure?
    {
        do {
            let url = try PostURL(destination.url)
            try rules.check(url)
            let addresses = await Self.resolve(url.host)
            for address in addresses { try rules.check(address, of: url, nodeIPs: nodeIPs) }
            let body = try MessageBody(text, as: destination.format)
            var failure = PostFailure("the name \(url.host) is unknown to this node's resolver")
            for ip in addresses.prefix(Self.addressesMax).compactMap(\.ipAddress) {
                do {
                    return try await Self.send(body, to: url, at: ip)
                } catch {
                    failure = PostFailure("no answer from \(url.origin): \(Self.cause(of: error))")
                    // The service may have the message, so another address could get it twice.
                    if error as? HTTPClientError == .deadlineExceeded { break }
                }
            }
            return failure
        } catch {
            return error as? PostFailure ?? PostFailure("the stored URL is not valid; set it again")
        }
    }

    private static func send(_ body: MessageBody, to url: PostURL, at ip: String) async throws
        -> PostFailure?
    {
        var configuration = HTTPClient.Configuration()
        configuration.redirectConfiguration = .disallow
        configuration.connectionPool.retryConnectionEstablishment = false
        configuration.timeout.connect = connectWait
        if ip != url.host { configuration.dnsOverride = [url.host: ip] }
        let query = [url.query, body.parameter].compactMap { $0 }.joined(separator: "&")
        var request = HTTPClientRequest(
            url: url.origin + url.path + (query.isEmpty ? "" : "?\(query)"))
        request.method = .POST
        request.headers = HTTPHeaders(
            body.headers + [("User-Agent", "magpie/\(SoftwareVersion.text)")])
        request.body = .bytes(body.bytes)
        let sent = request
        return try await HTTPClient.withHTTPClient(configuration: configuration) { client in
            let response = try await client.execute(sent, timeout: answerWait)
            return failure(
                for: response.status, retryAfter: response.headers.first(name: "Retry-After"))
        }
    }

    /// What a service's answer means; its body is never read, since it may quote the URL.
    static func failure(for status: HTTPResponseStatus, retryAfter: String?) -> PostFailure? {
        let code = status.code
        guard !(200..<300).contains(code) else { return nil }
        let advice =
            switch code {
            case 300..<400: "; redirects are not followed, so set the final URL"
            case 400: "; check the URL, and its --format"
            case 401, 403, 404, 410: "; check the URL, which may have been revoked"
            case 429: "; too many messages"
            default: ""
            }
        var failure = PostFailure(
            status: UInt16(clamping: code), "the service answered \(code)\(advice)")
        failure.isFinal = (300..<500).contains(code) && ![408, 425, 429].contains(code)
        failure.retryAfter = retryAfter.flatMap { Double($0) }.flatMap {
            $0 >= 0 ? .seconds(min($0, 86_400)) : nil
        }
        return failure
    }

    /// An error in few words, without the URL.
    private static func cause(of error: any Error) -> String {
        let inner = (error as? NIOConnectionError)?.connectionErrors.first?.error ?? error
        return switch inner {
        case let error as IOError: String(cString: strerror(error.errnoCode)).lowercased()
        case is NIOSSLError, is NIOSSLExtraError, is BoringSSLError:
            "TLS failed; check the certificate, and this node's ca-certificates"
        case let error as HTTPClientError
        where [.deadlineExceeded, .connectTimeout].contains(error):
            "timed out"
        default: "the connection failed"
        }
    }

    /// A host's addresses, those of IPv4 first; empty if it has none.
    private static func resolve(_ host: String) async -> [SocketAddress] {
        await withCheckedContinuation { continuation in
            DispatchQueue.global().async {
                var hints = addrinfo()
                hints.ai_socktype = Int32(SOCK_STREAM.rawValue)
                var first: UnsafeMutablePointer<addrinfo>?
                guard getaddrinfo(host, nil, &hints, &first) == 0, let first else {
                    return continuation.resume(returning: [])
                }
                defer { freeaddrinfo(first) }
                let entries = sequence(first: first.pointee) { $0.ai_next?.pointee }
                let sorted =
                    entries.filter { $0.ai_family == AF_INET }
                    + entries.filter { $0.ai_family == AF_INET6 }
                continuation.resume(
                    returning: sorted.map {
                        let address = UnsafeRawPointer($0.ai_addr as UnsafeMutablePointer<sockaddr>)
                        return $0.ai_family == AF_INET
                            ? SocketAddress(address.load(as: sockaddr_in.self))
                            : SocketAddress(address.load(as: sockaddr_in6.self))
                    })
            }
        }
    }
}

import ControlAPI
import HTTPTypes
import Hummingbird
import Model

/// Blocks cross-site API requests, and keeps browsers from executing users' data.
enum BrowserGuard {
    private static let fetchSite = HTTPField.Name("sec-fetch-site")

    /// Security headers for every response, unless its route sets them.
    ///
    /// They stop browsers from treating a log or file as HTML or script, and other sites from
    /// embedding a response. No CORS header is sent, so other sites cannot read one.
    private static let protectiveHeaders: [HTTPField] = [
        ("content-security-policy", "default-src 'none'; sandbox; frame-ancestors 'none'"),
        ("x-content-type-options", "nosniff"), ("referrer-policy", "no-referrer"),
        ("cross-origin-resource-policy", "same-origin"), ("cache-control", "no-store"),
    ].compactMap { name, value in HTTPField.Name(name).map { HTTPField(name: $0, value: value) } }

    static func protect(_ response: inout Response) {
        for field in protectiveHeaders where !response.headers.contains(field.name) {
            response.headers.append(field)
        }
    }

    /// Whether to allow a request; on a listener without tokens, the only web page allowed is the
    /// node's own dashboard.
    ///
    /// Any page can send requests to loopback, and so to a socket that SSH forwards there. Browsers
    /// send `Origin` with every request that could change something. `Host` reveals DNS rebinding.
    /// Over TLS a request needs a token, which no browser adds.
    static func admits(_ head: HTTPRequest, on listener: APIListener) -> Bool {
        if case .tls = listener { return true }
        let (host, origin) = (head.authority ?? "", head.headerFields[.origin])
        if case .openLoopback = listener, !isLoopback(host) { return false }
        let site = fetchSite.flatMap { head.headerFields[$0] }
        guard origin != nil || site != nil else { return true }
        guard isLoopback(host), origin == nil || origin == "http://\(host)" else { return false }
        // Allow links from other sites to the dashboard.
        return site == nil || site == "same-origin" || site == "none"
            || head.method == .get && head.path == APIPaths.dashboard
    }

    static func isLoopback(_ authority: String) -> Bool {
        if authority.hasPrefix("[") { return authority.hasPrefix("[::1]") }
        let host = authority.split(separator: ":", omittingEmptySubsequences: false).first ?? ""
        return host == "localhost" || PeerAddress("\(host):0")?.ip.first == 127
    }
}

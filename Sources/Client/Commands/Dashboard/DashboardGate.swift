import Foundation
import Glibc
import NIOHTTP1

/// Decides what `client dashboard` does with a browser's request, without I/O.
struct DashboardGate: Sendable {
    enum Verdict {
        /// Send this path and query to the node.
        case forward(String)
        /// Answer with the numbers in a result file of this array's members.
        case readNumbers(array: String, file: String)
        /// A one-time login link was redeemed: set the cookie, and redirect to the session's page.
        case enter(location: String, cookie: String)
        case refuse(Refusal)
    }

    /// An error that the proxy itself answers with.
    struct Refusal: Error {
        let status: HTTPResponseStatus
        let code: String
        let message: String
    }

    private static let cookieName = "magpie_session"
    private static let loopbackHosts = ["127.0.0.1", "localhost", "[::1]"]

    private var sessions = DashboardSessions()
    /// The part of an error message that tells the user how to get a new one-time link.
    private let renewal: String

    init(renewal: String) {
        self.renewal = renewal
    }

    /// Makes the path of a one-time link; with `user`, only that local user can use it.
    mutating func makeLink(for user: uid_t?, at now: ContinuousClock.Instant) -> String {
        "/open/" + sessions.makeLink(for: user, at: now)
    }

    /// Checks and routes a request; `peer` looks up the local user who sent it.
    mutating func judge(
        _ request: HTTPRequestHead, at now: ContinuousClock.Instant, peer: () -> uid_t?
    ) -> Verdict {
        if let refusal = Self.checkSource(of: request) { return .refuse(refusal) }
        guard request.uri.hasPrefix("/"),
            request.uri.utf8.allSatisfy({ (0x21...0x7E).contains($0) && $0 != UInt8(ascii: "#") })
        else { return refuse(.badRequest, "invalid", "The request's target is not a valid path.") }
        let path = request.uri.prefix { $0 != "?" }
        let segments = path.dropFirst().split(separator: "/", omittingEmptySubsequences: false)
        if segments.count == 2, segments[0] == "open" {
            return open(segments[1], request, at: now, peer: peer)
        }
        guard segments.count > 2, segments[0] == "s",
            sessions.admit(path: segments[1], cookies: Self.cookies(of: request))
        else {
            return refuse(
                .unauthorized, "no_session",
                "This browser has no dashboard session here. \(renewal), then open the new link.")
        }
        if let array = DashboardRoutes.sweep(for: request.method, segments.dropFirst(2)) {
            let query = URLComponents(string: String(request.uri[path.endIndex...]))?.queryItems
            guard let file = query?.first(where: { $0.name == "read" })?.value, !file.isEmpty else {
                return refuse(.badRequest, "invalid", "Name a result file with ?read=FILE.")
            }
            return .readNumbers(array: array, file: file)
        }
        guard let route = DashboardRoutes.path(for: request.method, segments.dropFirst(2)) else {
            return refuse(
                .forbidden, "not_forwarded",
                "'client dashboard' forwards only the dashboard's own requests. Use the client "
                    + "for this one, or upgrade the client if it is older than the daemon.")
        }
        return .forward(route + request.uri[path.endIndex...])
    }

    private mutating func open(
        _ link: Substring, _ request: HTTPRequestHead, at now: ContinuousClock.Instant,
        peer: () -> uid_t?
    ) -> Verdict {
        // Refuse a browser's prefetch, which would use up the one-time link.
        guard request.method == .GET, !request.headers.contains(name: "sec-purpose") else {
            return refuse(.forbidden, "forbidden", "Open this link in a browser's address bar.")
        }
        guard let session = sessions.redeem(link, at: now, peer: peer) else {
            return refuse(
                .gone, "link_expired",
                "This link was already used, has expired, or is another user's. \(renewal), then "
                    + "open the new link.")
        }
        let location = "/s/\(session.path.text)/"
        return .enter(
            location: location,
            cookie: "\(Self.cookieName)=\(session.cookie.text); Path=\(location); HttpOnly; "
                + "SameSite=Strict")
    }

    private func refuse(_ status: HTTPResponseStatus, _ code: String, _ text: String) -> Verdict {
        .refuse(Refusal(status: status, code: code, message: text))
    }

    /// Refuses cross-site requests, including those through DNS rebinding to loopback.
    private static func checkSource(of request: HTTPRequestHead) -> Refusal? {
        let hosts = request.headers["host"]
        guard hosts.count == 1, isLoopback(hosts[0]) else {
            return Refusal(
                status: .forbidden, code: "forbidden",
                message: "The dashboard answers only at 127.0.0.1 or localhost. From another "
                    + "machine, use an ssh tunnel.")
        }
        let origins = request.headers["origin"]
        // Allow `none` (the address bar), but not `same-site` (another local port).
        guard origins == ["http://\(hosts[0])"] || origins.isEmpty && request.method == .GET,
            request.headers["sec-fetch-site"].allSatisfy(["same-origin", "none"].contains)
        else {
            return Refusal(
                status: .forbidden, code: "forbidden",
                message: "Requests from other sites are not allowed. If you followed a link from "
                    + "another page, paste it into the address bar instead.")
        }
        return nil
    }

    /// Whether the host is loopback; any port is accepted, since ssh tunnels change it.
    private static func isLoopback(_ authority: String) -> Bool {
        loopbackHosts.contains { host in
            authority == host
                || authority.hasPrefix(host + ":")
                    && UInt16(authority.dropFirst(host.count + 1)) != nil
        }
    }

    /// All values of the session cookie; there may be several, since a server on another port can
    /// set a cookie of the same name.
    private static func cookies(of request: HTTPRequestHead) -> [Substring] {
        request.headers["cookie"].flatMap { $0.split(separator: ";") }.compactMap { pair in
            let parts = pair.drop { $0 == " " }.split(separator: "=", maxSplits: 1)
            return parts.count == 2 && parts[0] == cookieName ? parts[1] : nil
        }
    }
}

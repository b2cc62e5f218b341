import Crypto
import Glibc

/// The unused links and the browser sessions of one `client dashboard`.
struct DashboardSessions: Sendable {
    /// 128 random bits, written in hexadecimal.
    struct Secret: Sendable {
        let text = (0..<16).map { _ in
            String(Int.random(in: 0x100...0x1FF), radix: 16).dropFirst()
        }.joined()

        /// Compares the secret with `other` in constant time.
        func matches(_ other: some StringProtocol) -> Bool {
            SymmetricKey(data: Array(text.utf8)) == SymmetricKey(data: Array(other.utf8))
        }
    }

    /// The secret URL path and the cookie that a browser must send with every request.
    ///
    /// Browsers send a cookie to every port of a host, but only below the cookie's path. So the
    /// secret path hides the cookie from other servers on loopback, and the cookie makes a copied
    /// URL useless.
    struct Session: Sendable {
        let path = Secret()
        let cookie = Secret()
    }

    private struct Link {
        let secret = Secret()
        let expiry: ContinuousClock.Instant
        let user: uid_t?
    }

    static let linkLifetime: Duration = .seconds(300)
    /// The limit of unused links; a new one evicts the oldest.
    static let linkCountMax = 16
    /// The limit of sessions; a new one evicts the least recently used.
    static let sessionCountMax = 64

    private var links: [Link] = []
    private var sessions: [Session] = []

    /// Makes a link's secret; with `user`, only that local user's connections can redeem it.
    mutating func makeLink(for user: uid_t? = nil, at now: ContinuousClock.Instant) -> String {
        let link = Link(expiry: now + Self.linkLifetime, user: user)
        links = links.suffix(Self.linkCountMax - 1) + [link]
        return link.secret.text
    }

    /// Exchanges a one-time link for a session; returns `nil` and changes nothing if it is invalid.
    ///
    /// `peer` looks up the local user who presents the link.
    mutating func redeem(
        _ secret: some StringProtocol, at now: ContinuousClock.Instant, peer: () -> uid_t?
    ) -> Session? {
        guard let index = links.firstIndex(where: { $0.secret.matches(secret) }),
            now < links[index].expiry, links[index].user == nil || links[index].user == peer()
        else { return nil }
        links.remove(at: index)
        let session = Session()
        sessions = sessions.suffix(Self.sessionCountMax - 1) + [session]
        return session
    }

    /// Whether `path` and one of the cookies belong to the same session; if so, marks that session
    /// as most recently used.
    mutating func admit(path: some StringProtocol, cookies: [Substring]) -> Bool {
        guard let index = sessions.firstIndex(where: { $0.path.matches(path) }),
            cookies.contains(where: sessions[index].cookie.matches)
        else { return false }
        sessions.append(sessions.remove(at: index))
        return true
    }
}

import ControlAPI
import Model
import NIOCore
import Testing

@testable import Daemon

/// Where a daemon may post messages; these tests open no socket.
@Suite struct PostRuleTests {
    private func refusal(_ url: String, allowing prefix: String, resolved ip: String? = nil) throws
        -> String?
    {
        let rules = PostRules(prefixes: [try PostURL(prefix)], apiPort: 8_443)
        let url = try PostURL(url)
        let address = try ip.map { try SocketAddress(ipAddress: $0, port: 0) }
        do {
            try rules.check(url)
            if let address { try rules.check(address, of: url, nodeIPs: [[192, 0, 2, 7]]) }
            return nil
        } catch { return error.cause }
    }

    @Test(arguments: [
        ("https://chat.example/hooks/SECRET", true), ("HTTPS://Chat.Example:443/hooks/a?b", true),
        ("http://chat.example/hooks/SECRET", false), ("https://chat.example:8443/hooks/a", false),
        ("https://chat.example.org/hooks/SECRET", false), ("https://a.chat.example/hooks/a", false),
        ("https://chat.example/hooksSECRET", false), ("https://chat.example/api/SECRET", false),
    ])
    func `a prefix fixes the scheme, host, port and path`(url: String, isAllowed: Bool) throws {
        let cause = try refusal(url, allowing: "https://chat.example/hooks")
        #expect((cause == nil) == isAllowed && cause?.contains("SECRET") != true)
    }

    @Test(arguments: [
        "https://ana:SECRET@chat.example/a", "https://chat.example@other.example/SECRET",
        "https://chat.example/hooks/../SECRET", "https://chat.example/hooks/%2E%2e/SECRET",
        "https://chat.example\\@other.example/SECRET", "https://chat.example/SECRET#a",
        "https://chat.example/SECRET\r\nHost: a", "ftp://chat.example/SECRET",
        "chat.example/SECRET",
        "https://chat.example:0/SECRET", "https://[::1/SECRET", "https:///SECRET",
    ])
    func `a URL with a login, dots or odd characters is refused, and not quoted`(url: String) {
        let error = #expect(throws: InvalidInput.self) { try PostURL(url) }
        #expect(error?.cause.contains("SECRET") == false)
    }

    @Test(arguments: ["127.0.0.2", "0.0.0.0", "::1", "::ffff:127.0.0.1", "169.254.0.9", "fe80::9"])
    func `a loopback or link-local address needs a prefix that spells it out`(ip: String) throws {
        let named = try refusal(
            "http://chat.example/a", allowing: "http://chat.example", resolved: ip)
        #expect(named?.contains("loopback or link-local") == true)
        let origin = ip.contains(":") ? "http://[\(ip)]" : "http://\(ip)"
        #expect(try refusal(origin + "/a", allowing: origin, resolved: ip) == nil)
    }

    @Test(arguments: [("127.0.0.1", true), ("192.0.2.7", true), ("192.0.2.8", false)])
    func `no prefix opens a node's own API`(ip: String, isNode: Bool) throws {
        let origin = "https://\(ip):8443"
        let cause = try refusal(origin + "/v1/leave", allowing: origin, resolved: ip)
        #expect((cause?.contains("own API") == true) == isNode)
    }

    @Test(arguments: [
        ("https://ntfy.sh/topic", Destination.Format.ntfy),
        ("https://hooks.slack.com/services/T/B/x", .slack),
        ("https://discord.com/api/webhooks/1/x", .discord),
    ])
    func `the usual services are allowed by default, over HTTPS only`(
        text: String, format: Destination.Format
    ) throws {
        let rules = PostRules(prefixes: PostRules.usualPrefixes)
        try rules.check(try PostURL(text))
        #expect(try PostURL(text).likelyFormat == format)
        let plain = try PostURL(text.replacing("https:", with: "http:"))
        #expect(throws: PostFailure.self) { try rules.check(plain) }
    }
}

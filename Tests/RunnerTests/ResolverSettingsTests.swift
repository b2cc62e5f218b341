import Testing

@testable import Runner

@Suite struct ResolverSettingsTests {
    @Test(arguments: [
        ("", ""), ("# note\nnameserver 127.0.0.53\nsearch a.test\n", "search a.test\n"),
        (
            "nameserver ::1\nnameserver 10.0.0.1\nnameserver\t10.0.0.2\nnameserver 127.0.0.1\n"
                + "options ndots:2", "nameserver\t10.0.0.2\noptions ndots:2\n"
        ),
    ])
    func `an outbound task keeps the node's search list and the fallbacks that it can reach`(
        node: String, kept: String
    ) {
        #expect(OutboundNetwork.resolverSettings(from: node) == "nameserver 198.51.100.3\n" + kept)
    }
}

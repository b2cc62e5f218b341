import Gossip
import Model
import Testing

@testable import Daemon

/// Tests which of its machine's current addresses a node chooses after a restart.
@Suite struct RestartAddressTests {
    struct Row: CustomTestStringConvertible, Sendable {
        let testDescription: String
        /// The saved addresses of this node and of its peers.
        var own: String?
        var others: [String] = ["10.0.0.1"]
        /// The local source address for each destination.
        var routes: [String: String] = [:]
        let expected: RestartAddress
    }

    private static func ip(_ host: String) -> [UInt8] {
        PeerAddress("\(host):1")?.ip ?? []
    }

    private static let rows = [
        Row(
            testDescription: "the machine has it, and the way to the others is another one's",
            own: "10.0.0.5", routes: ["10.0.0.1": "10.0.2.15", "10.0.0.5": "10.0.0.5"],
            expected: .same(ip("10.0.0.5"))),
        Row(
            testDescription: "the machine has moved", own: "10.0.0.5",
            others: ["127.0.0.1", "10.0.0.1"],
            routes: ["127.0.0.1": "127.0.0.1", "10.0.0.1": "10.0.0.6"],
            expected: .moved(ip("10.0.0.6"))),
        Row(
            testDescription: "there is no network", own: "10.0.0.5",
            routes: ["127.0.0.1": "127.0.0.1"], expected: .cutOff(ip("10.0.0.5"))),
        Row(
            testDescription: "there is no network, and was none before", own: "127.0.0.1",
            routes: ["127.0.0.1": "127.0.0.1"], expected: .none),
        Row(
            testDescription: "there was no network before", own: "127.0.0.1",
            routes: ["127.0.0.1": "127.0.0.1", "10.0.0.1": "10.0.0.5"],
            expected: .moved(ip("10.0.0.5"))),
        Row(
            testDescription: "nobody else is there", own: "10.0.0.5", others: [],
            routes: ["127.0.0.1": "127.0.0.1"], expected: .free),
        Row(
            testDescription: "all are on this machine", own: "127.0.0.1", others: ["127.0.0.2"],
            routes: ["127.0.0.1": "127.0.0.1"], expected: .free),
        Row(testDescription: "it is no member yet", own: nil, others: [], expected: .free),
    ]

    @Test(arguments: rows)
    func `the address that peers know comes first, then the route to them`(row: Row) {
        func address(_ host: String) -> PeerAddress {
            PeerAddress(ip: RestartAddressTests.ip(host), port: 7_946)
        }
        let routes = Dictionary(
            uniqueKeysWithValues: row.routes.map {
                (RestartAddressTests.ip($0.key), RestartAddressTests.ip($0.value))
            })
        let known = KnownAddresses(own: row.own.map(address), others: row.others.map(address))
        let found = RestartAddress(
            known, isIPv6: false, isOwn: { routes.values.contains($0) }, source: { routes[$0] })
        #expect(found == row.expected)
    }

    @Test func `a loopback address is local, and a documentation address is not`() {
        #expect(DaemonSettings.isOwn([127, 0, 0, 1]))
        #expect(!DaemonSettings.isOwn([192, 0, 2, 77]))
    }
}

import Model
import TestSupport
import Testing

@testable import Gossip
@testable import GossipHarness

/// Tests greetings: first probes between two nodes that have no rumours to exchange.
@Suite struct GreetingTests {
    /// A quiet cluster, and two of its members that have not exchanged a packet yet.
    private struct Stage {
        let network = VirtualNetwork(seed: 21, count: 40)
        let (from, to): (Int, Int)

        init() throws {
            let network = network
            try network.form(settling: .seconds(10))
            let receiver = 20
            let sessions = try #require(network.machines[receiver].membership).sessions
            from = try #require((1..<receiver).first { sessions[network.id($0)] == nil })
            to = receiver
        }

        var believed: BootID? { network.machines[to].membership?.sessions[network.id(from)]?.boot }

        func probe(differingIn difference: Difference? = nil) throws -> [UInt8] {
            var sender = try #require(network.machines[from].membership)
            defer { network.machines[from].membership = sender }
            let ping = GossipMessage.ping(
                number: 7, memberList: sender.fingerprint ^ (difference == .memberList ? 1 : 0),
                difference == .news ? [.alive(sender.own)] : [],
                piggyback: difference == .piggyback ? [1] : [])
            if difference == .boot {
                return network.packet(
                    ping.encoded, by: network.machines[from].key, boot: BootID(1), counter: 1,
                    to: to, via: .datagram)
            }
            let bytes = sender.sealer.seal(
                ping.encoded, to: network.id(to), via: .datagram, identity: sender.identity,
                context: sender.context)
            return try #require(bytes)
        }

        /// The packets that the receiver sends in reply to `bytes`.
        func answers(to bytes: [UInt8], from source: Int? = nil) -> [[UInt8]] {
            network.recorded = []
            network.tell(
                to, .received(bytes, from: VirtualNetwork.address(source ?? from), via: .datagram))
            return (network.recorded ?? []).map(\.bytes)
        }

        var isChallenged: Bool {
            network.machines[to].membership?.sessions[network.id(from)]?.pending.isEmpty == false
        }
    }

    /// The ways in which a first probe can bring its receiver new information, which makes the
    /// receiver challenge the sender.
    enum Difference: CaseIterable { case memberList, news, piggyback, boot, address }

    @Test(.slow, arguments: [20, 40, 100])
    func `a cluster of any size is quiet before all its members have met`(count: Int) throws {
        let network = VirtualNetwork(seed: 14, count: count)
        try network.form(settling: .seconds(13))
        network.recorded = []
        network.run(for: .seconds(10))
        #expect(Double(network.recorded?.count ?? 0) / Double(count * 10) <= 2.1)
    }

    @Test func `a greeting is answered once, in no more bytes, and proves nothing`() throws {
        let stage = try Stage()
        let greeting = try stage.probe()
        #expect(stage.answers(to: greeting).map(\.count) == [greeting.count])
        #expect(stage.believed == nil && !stage.isChallenged)
        #expect(stage.answers(to: greeting).isEmpty)
        // A second probe makes the receiver challenge the sender. Even after that challenge is
        // answered, a replay of the first probe gets no reply.
        _ = stage.answers(to: try stage.probe())
        #expect(stage.isChallenged)
        stage.network.run(for: .milliseconds(10))
        #expect(stage.believed != nil)
        #expect(stage.answers(to: greeting).isEmpty)
    }

    @Test(.slow, arguments: Difference.allCases)
    func `a first probe that carries anything new is challenged`(difference: Difference) throws {
        let stage = try Stage()
        _ = stage.answers(
            to: try stage.probe(differingIn: difference), from: difference == .address ? 39 : nil)
        #expect(stage.isChallenged && stage.believed == nil)
    }
}

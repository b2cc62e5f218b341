import Model
import TestSupport
import Testing

@testable import Gossip
@testable import GossipHarness

/// Floods cannot silence other nodes, fill disks, or cause unbounded work.
@Suite struct FloodTests {
    private let garbage = [UInt8](repeating: 0xA5, count: 300)

    /// Whether a payload from node 1 still reaches node 0.
    private func isHeard(_ network: VirtualNetwork) -> Bool {
        network.machines[0].notes.delivered = []
        network.tell(1, .send(payload: [42], to: network.id(0), via: .stream))
        network.run(for: .milliseconds(5))
        return network.machines[0].notes.delivered.contains { $0.payload == [42] }
    }

    @Test(.slow) func `spoofed datagrams do not use up a member's stream limit`() throws {
        let network = VirtualNetwork(seed: 1, count: 3)
        try network.form()
        let begin = network.now
        for _ in 0..<300 {
            for _ in 0..<500 {
                let source = VirtualNetwork.address(1)
                network.tell(0, .received(garbage, from: source, via: .datagram))
            }
            #expect(isHeard(network))
            network.run(for: .milliseconds(95))
        }
        #expect(network.machines[0].notes.dropped["rate"] ?? 0 > 0)
        #expect(network.deaths(of: 0..<3, seenBy: 0..<3, since: begin) == 0)
    }

    @Test(.slow) func `datagrams from more addresses than are tracked do not stop streams`()
        throws
    {
        let network = VirtualNetwork(seed: 2, count: 3)
        try network.form()
        let begin = network.now
        for round in 0..<20 {
            for number in 0..<10_000 {
                let source = PeerAddress(
                    ip: [192, 168, UInt8(number / 256), UInt8(number % 256)], port: 9)
                network.tell(0, .received(garbage, from: source, via: .datagram))
            }
            #expect(isHeard(network), "round \(round)")
            network.run(for: .seconds(1))
        }
        #expect(network.deaths(of: 0..<3, seenBy: 0..<3, since: begin) == 0)
    }

    @Test(arguments: [0, 1, 10_000])
    func `forged datagrams cost bounded signature checks, and block no member`(excess: Int)
        throws
    {
        let scheme = CountingSignatures()
        let network = VirtualNetwork(seed: 2, count: 3, scheme: scheme)
        try network.form()
        let boot = try #require(network.machines[1].membership?.boot)
        var forged = network.packet(
            garbage, by: network.machines[1].key, boot: boot, counter: 1 << 40, to: 0,
            via: .datagram)
        // Corrupt the last byte of the encryption tag.
        forged[forged.count - Signature.sizeBytes - 1] ^= 1
        let before = scheme.verified
        for number in 0..<(GossipConfiguration.undecryptablePerSecondMax + excess) {
            let source = PeerAddress(ip: [192, 168, 0, UInt8(number % 16)], port: 9)
            network.tell(0, .received(forged, from: source, via: .datagram))
        }
        #expect(scheme.verified - before == GossipConfiguration.undecryptablePerSecondMax)
        #expect(network.machines[0].notes.dropped["wrong veil", default: 0] == excess)
        network.speak(as: 1, boot: boot, to: 0, .application([42]))
        #expect(network.machines[0].notes.delivered.map(\.payload) == [[42]])
    }

    /// Forms a cluster and silences its last machine, so that the test can use that machine's key;
    /// also returns its boot ID.
    private func clusterWithThief(
        seed: UInt64, count: Int
    ) throws -> (network: VirtualNetwork, boot: BootID) {
        let network = VirtualNetwork(seed: seed, count: count)
        try network.form()
        let boot = try #require(network.machines[count - 1].membership?.boot)
        network.kill(count - 1)
        return (network, boot)
    }

    @Test func `refutations of accusations are rate limited`() throws {
        let (network, boot) = try clusterWithThief(seed: 3, count: 3)
        let max = UInt64(GossipConfiguration.refutationsPerSecondMax)
        let before = try #require(network.machines[0].membership?.own.incarnation)
        for _ in 0..<(4 * max) {
            let incarnation = network.machines[0].membership?.own.incarnation ?? 0
            let accusation = network.accusation(of: 0, incarnation: incarnation, by: 2)
            network.speak(as: 2, boot: boot, to: 0, .rumours([accusation]))
        }
        #expect(network.machines[0].membership?.own.incarnation == before + max)
        network.run(for: .seconds(1))
        let incarnation = network.machines[0].membership?.own.incarnation ?? 0
        let accusation = network.accusation(of: 0, incarnation: incarnation, by: 2)
        network.speak(as: 2, boot: boot, to: 0, .rumours([accusation]))
        #expect(network.machines[0].membership?.own.incarnation == incarnation + 1)
    }

    @Test(.slow) func `a member that is accused endlessly stays alive`() throws {
        let (network, boot) = try clusterWithThief(seed: 4, count: 4)
        let begin = network.now
        for _ in 0..<3_000 {
            for victim in 0..<3 {
                let incarnation = network.machines[0].membership?.own.incarnation ?? 0
                let accusation = network.accusation(of: 0, incarnation: incarnation, by: 3)
                network.speak(as: 3, boot: boot, to: victim, .rumours([accusation]))
            }
            network.run(for: .milliseconds(20))
        }
        #expect(network.deaths(of: 0..<3, seenBy: 0..<3, since: begin) == 0)
    }

    @Test func `a member's alive messages are rate limited, and the last one arrives`()
        throws
    {
        let network = VirtualNetwork(seed: 5, count: 4)
        try network.form()
        let max = GossipConfiguration.aliveMessagesPerSecondMax
        let begin = network.now
        for change in 0..<500 {
            let metadata = VirtualNetwork.metadata(3, labels: ["change=\(change)"])
            network.tell(3, .updateMetadata(metadata))
            network.run(for: .milliseconds(2))
        }
        for observer in 0..<3 {
            let taken = network.machines[observer].notes.changes.count {
                $0.member == network.id(3) && $0.at >= begin
            }
            #expect(taken <= 2 * max + 1)
        }
        network.run(for: .seconds(30)) {
            (0..<3).allSatisfy { observer in
                let member = network.machines[observer].membership?.member(network.id(3))
                return member?.metadata.labels == ["change=499"]
            }
        }
        for observer in 0..<3 {
            let member = network.machines[observer].membership?.member(network.id(3))
            #expect(member?.metadata.labels == ["change=499"])
            #expect(member?.state == .alive)
        }
    }

    @Test func `member list replies to one member are rate limited`() throws {
        let (network, boot) = try clusterWithThief(seed: 6, count: 3)
        network.recorded = []
        for _ in 0..<(5 * PeerSession.memberListsPerSecondMax) {
            network.speak(as: 2, boot: boot, to: 0, .exchange([], wantsReply: true), via: .stream)
        }
        let shown = network.recorded?.count { $0.from == 0 && $0.to == 2 && $0.channel == .stream }
        #expect(shown == PeerSession.memberListsPerSecondMax)
        // Despite node 2's flood, node 0's gossip still reaches other members.
        network.tell(0, .updateMetadata(VirtualNetwork.metadata(0, labels: ["new=1"])))
        network.run(for: .seconds(5))
        let member = network.machines[1].membership?.member(network.id(0))
        #expect(member?.metadata.labels == ["new=1"])
    }

    @Test func `replies to one member's queries are rate limited`() throws {
        let (network, boot) = try clusterWithThief(seed: 7, count: 3)
        network.recorded = []
        for _ in 0..<(3 * PeerSession.questionsPerSecondMax) {
            network.speak(as: 2, boot: boot, to: 0, .wantAdmission(network.id(1)))
        }
        let answers = network.recorded?.count { $0.from == 0 && $0.to == 2 }
        #expect(answers == PeerSession.questionsPerSecondMax)
    }
}

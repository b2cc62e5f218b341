import Model
import Testing

@testable import Gossip
@testable import GossipHarness

/// Two nodes must find each other again after each has accepted a short-lived duplicate of the
/// other.
///
/// Each duplicate ran while its original was cut off. Afterwards each node has the wrong address
/// for its peer, and wrongly believes that the peer's running process was replaced.
@Suite struct CopiedTwiceTests {
    /// A cluster of `count` nodes; machine 5 stays free for running duplicates of a node.
    private func cluster(of count: Int, seed: UInt64) throws -> VirtualNetwork {
        let network = VirtualNetwork(seed: seed, count: 6)
        try network.bootstrap()
        for number in 1..<count {
            try network.join(number, by: network.token())
            network.run(for: .milliseconds(20))
        }
        network.run(for: .seconds(10))
        return network
    }

    private typealias Disk = [DurableSpace: [[UInt8]: [UInt8]]]

    /// Cuts `member` off and runs a duplicate of it, until `other` accepts the duplicate as that
    /// node.
    private func copy(
        _ member: Int, _ disk: Disk, in network: VirtualNetwork, believedBy other: Int
    ) throws {
        network.isOpen = { from, to, _ in (from == member) == (to == member) }
        network.machines[5].disk = disk
        network.machines[5].notes = VirtualNetwork.Notes()
        try network.start(5, key: network.machines[member].key)
        func isBelieved() -> Bool {
            let instance = network.machines[other].membership?.sessions[network.id(member)]
            return knows(other, member, at: 5, in: network)
                && instance?.boot == network.machines[5].membership?.boot
        }
        network.run(for: .seconds(60)) { isBelieved() }
        #expect(isBelieved())
        network.kill(5)
    }

    /// Whether `observer` sees `member` alive at the address of machine `place`.
    private func knows(
        _ observer: Int, _ member: Int, at place: Int, in network: VirtualNetwork
    ) -> Bool {
        let known = network.machines[observer].membership?.member(network.id(member))
        return known?.state == .alive && known?.address == VirtualNetwork.address(place)
    }

    private func expectReunion(_ members: Range<Int>, in network: VirtualNetwork) {
        network.isOpen = { _, _, _ in true }
        func isReunited() -> Bool {
            members.allSatisfy { observer in
                members.allSatisfy { knows(observer, $0, at: $0, in: network) }
            }
        }
        network.run(for: .seconds(120)) { isReunited() }
        #expect(isReunited())
        #expect(members.allSatisfy { network.machines[$0].notes.original == nil })
    }

    /// Found with `simulate run --nodes 5 --tasks 200 --seed 31433`.
    @Test(arguments: 1...4 as ClosedRange<UInt64>)
    func `two members displaced by duplicates find each other through a third`(
        seed: UInt64
    ) throws {
        let network = try cluster(of: 5, seed: seed)
        try copy(1, network.machines[1].disk, in: network, believedBy: 2)
        try copy(2, network.machines[2].disk, in: network, believedBy: 1)
        expectReunion(0..<5, in: network)
    }

    @Test(arguments: 1...4 as ClosedRange<UInt64>)
    func `two members that know only duplicates' addresses try the former addresses`(
        seed: UInt64
    ) throws {
        let network = try cluster(of: 2, seed: seed)
        let disks = network.machines.map(\.disk)
        try copy(0, disks[0], in: network, believedBy: 1)
        try copy(1, disks[1], in: network, believedBy: 0)
        expectReunion(0..<2, in: network)
    }

    @Test func `probes of a dead member's former addresses are rate limited`() throws {
        let network = try cluster(of: 2, seed: 5)
        try copy(1, network.machines[1].disk, in: network, believedBy: 0)
        network.isOpen = { from, to, _ in from == to }
        network.run(for: .seconds(60)) { network.state(of: 1, at: 0) == .dead }
        network.recorded = []
        network.run(for: .seconds(60))
        let asked = network.recorded?.count { $0.from == 0 && $0.to == 1 } ?? 0
        // One packet per reconnect attempt, which comes every 0.75 to 1 second.
        #expect(asked > 0 && asked <= 80)
    }
    @Test func `replies to a former instance are rate limited`() throws {
        let network = try cluster(of: 2, seed: 6)
        let former = try #require(network.machines[1].membership?.boot)
        network.kill(1)
        try network.start(1)
        network.run(for: .seconds(5))
        #expect(network.machines[0].membership?.sessions[network.id(1)]?.isRetired(former) == true)
        let boot = try #require(network.machines[0].membership?.boot)
        network.recorded = []
        for number in 0...UInt64(PeerSession.formerPerSecondMax) {
            network.speak(
                as: 1, boot: former, to: 0, .challenge(number: number, boot: boot))
        }
        let answers = network.recorded?.filter { $0.from == 0 && $0.to == 1 } ?? []
        #expect(answers.count == PeerSession.formerPerSecondMax)
        let question = GossipMessage.challenge(number: 0, boot: boot).encoded
        #expect(
            answers.allSatisfy {
                $0.bytes.count <= question.count + Envelope.overheadSizeBytes(via: .datagram)
            })
    }
}

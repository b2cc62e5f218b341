import ProtocolInspection
import Model
import TestSupport
import Testing

@testable import Gossip
@testable import GossipHarness

/// With the `lan` profile, only a few witnesses probe a suspect; the other nodes take three signed
/// accusations as confirmation.
@Suite struct WitnessTests {
    /// A cluster without regular probes or exchanges, so that every packet is due to what the test does.
    private func quietNetwork(of count: Int) throws -> VirtualNetwork {
        let network = VirtualNetwork(seed: 1, count: count)
        try network.startFormed()
        // Run until every node knows some peers that it can ask for indirect probes.
        network.run(for: .seconds(7))
        for number in 0..<count {
            network.machines[number].membership?.detector.resume(at: .distantFuture)
            network.machines[number].membership?.antiEntropy.resume(at: .distantFuture)
        }
        network.run(for: .milliseconds(100))
        network.recorded = []
        return network
    }

    private func witnesses(of suspect: Int, in network: VirtualNetwork) throws -> [Int] {
        let table = try #require(network.machines[0].membership).table
        return Witnesses.choose(for: network.id(suspect), attempt: 0, reachable: [], table: table)
            .compactMap { node in network.machines.firstIndex { $0.key.id == node } }
    }

    private func count(_ kinds: GossipMessage.Kind..., in network: VirtualNetwork) -> Int {
        let wanted = kinds.map { UInt8?($0.rawValue) }
        return (network.recorded ?? []).count {
            wanted.contains(GossipInspection.kind(of: $0.bytes))
        }
    }

    // MARK: Cost

    @Test(.slow) func `the costs of a failure and of a false suspicion hold for a thousand nodes`()
        throws
    {
        try `a failure is probed by the same few, and gossiped a bounded number of times`(
            size: 1_000)
        try `a false suspicion costs a few dozen packets in all, and no refutation`(size: 1_000)
    }

    @Test(arguments: [40])
    func `a false suspicion costs a few dozen packets in all, and no refutation`(size: Int) throws {
        let network = try quietNetwork(of: size)
        network.isOpen = { _, to, _ in to != 1 }
        network.tell(0, .streamEnded(network.id(1)))
        network.run(for: .milliseconds(999))
        network.isOpen = { _, _, _ in true }
        network.recorded = []
        network.run(for: .seconds(60))
        #expect(network.machines[0].notes.changes.map(\.state) == [.suspect, .alive])
        #expect(network.machines.dropFirst().allSatisfy { $0.notes.changes.isEmpty })
        #expect((10...30).contains(network.recorded?.count ?? 0))
    }

    @Test(arguments: [40])
    func `a failure is probed by the same few, and gossiped a bounded number of times`(size: Int)
        throws
    {
        let network = try quietNetwork(of: size)
        network.kill(1)
        network.tell(0, .streamEnded(network.id(1)))
        network.run(for: .seconds(12))
        let probes = count(.ping, .pingRequest, .indirectPing, .nack, in: network)
        #expect(network.failedCount == size - 1)
        #expect(probes <= 200)
        #expect(count(.rumours, in: network) <= 33 * size)
    }

    // MARK: Witnesses that cannot help

    @Test(arguments: [2, 3, 4, 5, 6, 20])
    func `a failure is noticed by all although its witnesses fail with it`(size: Int) throws {
        let network = VirtualNetwork(seed: 1, count: size)
        try network.startFormed()
        let failed = Set(try witnesses(of: 1, in: network) + [1])
        for number in failed { network.kill(number) }
        let rest = network.machines.indices.filter { !failed.contains($0) }
        let begin = network.now
        let taken = network.run(for: .seconds(200)) {
            network.failedCount == failed.count * rest.count
        }
        #expect(taken < .seconds(size == 20 ? 15 : 120))
        #expect(network.deaths(of: rest, seenBy: rest, since: begin) == 0)
    }

    @Test func `a member missing from one list changes only one witness`() throws {
        let network = try quietNetwork(of: 20)
        let before = try witnesses(of: 1, in: network)
        let (gone, now) = (network.id(before[0]), network.now)
        network.machines[0].membership?.table.evict(gone, at: now) { _ in }
        #expect(try Array(witnesses(of: 1, in: network).dropLast()) == Array(before.dropFirst()))
    }

    // MARK: Quorums that are wrong

    /// An attacker with a stolen key can forge a quorum of accusations by admitting more keys, or
    /// by saving up accusations that the accused never saw.
    @Test func `a false quorum is refuted, and is void afterwards`() throws {
        let network = VirtualNetwork(seed: 1, count: 20)
        try network.startFormed()
        let quorum = (17..<20).map { network.accusation(of: 1, incarnation: 1, by: $0) }
        let begin = network.now
        for expected in [MembershipState.suspect, .alive] {
            network.machines[0].membership?.merge(quorum, from: nil) { _ in }
            #expect(network.state(of: 1, at: 0) == expected)
            network.tell(0, .deadlineReached)
            network.run(for: .seconds(6))
        }
        #expect(network.machines[1].membership?.own.incarnation == 2)
        #expect(network.deaths(of: 0..<20, seenBy: 0..<20, since: begin) == 0)
    }

    @Test(arguments: [(0, 3.0), (4, 7.0)])
    func `an unhealthy node waits longer for the refutation`(score: Int, seconds: Double) throws {
        let network = try quietNetwork(of: 10)
        network.isOpen = { _, _, _ in false }
        for _ in 0..<score { network.machines[0].membership?.detector.wasSuspected() }
        let quorum = (2..<5).map { network.accusation(of: 1, incarnation: 1, by: $0) }
        network.machines[0].membership?.merge(quorum, from: nil) { _ in }
        network.tell(0, .deadlineReached)
        let taken = network.run(for: .seconds(20)) { network.failedCount == 1 }
        #expect(taken.seconds.rounded(.up) == seconds)
    }

    // MARK: Members of the first release

    /// A quorum is a suspicion confirmed by three accusers.
    ///
    /// Nodes of the first release must decode it as three accusations, since they gossip and probe
    /// for each accusation separately.
    @Test func `a quorum is written as the first release writes three accusations`() throws {
        let network = try quietNetwork(of: 10)
        network.kill(1)
        network.tell(0, .streamEnded(network.id(1)))
        network.run(for: .seconds(3))
        let membership = try #require(network.machines[0].membership)
        let cluster = try #require(membership.clusterID).value.bytes
        var golden: [UInt8] = [5, 3]
        for accusation in membership.table[network.id(1)]?.accusations.statements ?? [] {
            let body = network.id(1).value.bytes + [1] + accusation.accuser.value.bytes
            let key = try #require(network.machines.first { $0.key.id == accusation.accuser }).key
            golden += [3] + body + key.sign(Array("magpie-suspect-1".utf8) + cluster + body)
        }
        let payloads = (network.recorded ?? []).compactMap { Envelope.payload(of: $0.bytes) }
        #expect(payloads.contains { $0.starts(with: golden) })
        #expect(payloads.allSatisfy { $0.first ?? 0 <= 20 })
    }

    /// After a partition, a node of the first release sends its accusations in a member list, and
    /// waits for them to be refuted.
    @Test(arguments: [(false, 1), (true, 2)] as [(Bool, UInt64)])
    func `a single accusation is refuted only when it comes in a member list`(
        isMemberList: Bool, incarnation: UInt64
    ) throws {
        let network = try quietNetwork(of: 10)
        let accusation = network.accusation(of: 1, incarnation: 1, by: 9)
        network.machines[0].membership?.merge([accusation], from: nil, isMemberList: isMemberList) {
            _ in
        }
        network.tell(0, .deadlineReached)
        network.run(for: .seconds(3))
        #expect(network.machines[9].membership?.member(network.id(1))?.incarnation == incarnation)
        #expect(network.allSee(0..<10))
    }
}

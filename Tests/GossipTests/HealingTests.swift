import Model
import TestSupport
import Testing

@testable import Gossip
@testable import GossipHarness

/// How soon members see each other as alive again after a freeze or a partition.
@Suite struct HealingTests {
    @Test(arguments: [3, 5, 40])
    func `a frozen node blames nobody when it wakes, and is back soon`(seconds: Int) throws {
        let network = VirtualNetwork(seed: 6, count: 10)
        try network.form()
        let begin = network.now
        network.freeze(4)
        network.run(for: .seconds(seconds))
        network.thaw(4)
        network.run(for: .seconds(20)) { network.allSee(0..<10) }
        #expect(network.allSee(0..<10))
        #expect(network.deaths(of: 0..<10, seenBy: [4], since: begin) == 0)
        if seconds <= 3 {
            #expect(network.deaths(of: [4], seenBy: 0..<10, since: begin) == 0)
        }
    }

    /// A node whose probes keep failing waits up to nine seconds for a reply.
    ///
    /// Waiting for a reply that was lost in the partition must not delay the recovery.
    @Test(.slow, arguments: 1...6 as ClosedRange<UInt64>)
    func `after a one-way cut a node sees all others within two seconds`(seed: UInt64) throws {
        for isDeaf in [true, false] {
            let network = VirtualNetwork(seed: seed, count: 20)
            try network.form()
            network.isOpen = { from, to, _ in (isDeaf ? to : from) != 19 }
            let begin = network.now
            network.run(for: .seconds(60)) {
                (0..<19).allSatisfy { network.state(of: 19, at: $0) == .dead }
            }
            network.run(for: .seconds(15))
            #expect(network.deaths(of: 0..<19, seenBy: 0..<19, since: begin) == 0)
            // Streams stay down, since failed connections take time to reopen.
            network.isOpen = { from, to, channel in
                channel == .datagram || from != 19 && to != 19
            }
            let taken = network.run(for: .seconds(60)) { network.allSee(0..<20) }
            #expect(taken <= .seconds(2))
        }
    }

    @Test(.slow, arguments: [60, 3_600])
    func `a split is noticed and heals, however long it lasts`(seconds: Int) throws {
        let network = VirtualNetwork(seed: 7, count: 10)
        try network.form()
        network.isOpen = { from, to, _ in (from < 5) == (to < 5) }
        let begin = network.now
        network.run(for: .seconds(seconds))
        #expect(network.allSee(0..<5) && network.allSee(5..<10))
        #expect(network.deaths(of: 0..<5, seenBy: 0..<5, since: begin) == 0)
        network.isOpen = { _, _, _ in true }
        let taken = network.run(for: .seconds(60)) { network.allSee(0..<10) }
        #expect(taken < .seconds(10))
    }

    @Test func `changes missed in a split are learned when it heals`() throws {
        let network = VirtualNetwork(seed: 8, count: 8)
        try network.form()
        network.isOpen = { from, to, _ in (from < 4) == (to < 4) }
        network.run(for: .seconds(60))
        network.tell(1, .leave)
        network.run(for: .seconds(5))
        network.kill(1)
        network.run(for: .seconds(60))
        network.isOpen = { _, _, _ in true }
        network.run(for: .seconds(30))
        let rest = [0, 2, 3, 4, 5, 6, 7]
        #expect(network.allSee(rest))
        for number in rest { #expect(network.state(of: 1, at: number) == .left) }
    }

    /// Peers leave a dead node out when they reshuffle their probe order, so they must add it back
    /// when it returns.
    @Test(.slow, arguments: 1...6 as ClosedRange<UInt64>)
    func `a returned node's next failure is detected as quickly as any`(seed: UInt64) throws {
        let network = VirtualNetwork(seed: seed, count: 20)
        try network.form()
        network.isOpen = { _, to, _ in to != 19 }
        network.run(for: .seconds(22))
        network.isOpen = { _, _, _ in true }
        network.run(for: .seconds(2))
        try #require(network.allSee(0..<20))
        network.kill(19)
        network.run(for: .seconds(10))
        #expect((0..<19).allSatisfy { network.state(of: 19, at: $0) == .dead })
    }
}

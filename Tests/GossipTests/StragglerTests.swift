import Model
import TestSupport
import Testing

@testable import Gossip
@testable import GossipHarness

/// With the `lan` profile, even a member that missed gossip detects a death soon after the others.
@Suite struct StragglerTests {
    /// Kills the last `dead` members, and waits until member 0 has detected that.
    private func network(of count: Int, dead: Int) throws -> VirtualNetwork {
        let network = VirtualNetwork(seed: 1, count: count)
        try network.form()
        for number in (count - dead)..<count { network.kill(number) }
        network.run(for: .seconds(60)) { network.machines[0].membership?.table.dead.count == dead }
        return network
    }

    /// With these seeds, gossip fails to bring one node one of the two accusations that confirm a
    /// suspicion.
    ///
    /// Without help from its peers, that node would detect the death 7.6 s late.
    @Test(.slow, arguments: [(540, 0), (18, 0.1), (88, 0.1)] as [(UInt64, Double)])
    func `helpers supply a confirmation that a member missed`(seed: UInt64, loss: Double) throws {
        let network = VirtualNetwork(seed: seed, count: 20)
        try network.form(settling: .seconds(4))
        network.datagramLoss = loss
        network.kill(19)
        network.run(for: .seconds(20)) {
            (0..<19).contains { network.state(of: 19, at: $0) == .dead }
        }
        network.run(for: .milliseconds(1_500))
        #expect((0..<19).allSatisfy { network.state(of: 19, at: $0) == .dead })
    }

    @Test(.slow, arguments: 1...3 as ClosedRange<UInt64>)
    func `a member that missed all rumours of a death soon learns of it`(seed: UInt64) throws {
        let network = VirtualNetwork(seed: seed, count: 60)
        try network.form()
        network.kill(59)
        network.tell(0, .streamEnded(network.id(59)))
        network.isOpen = { _, to, _ in to != 7 }
        network.freeze(7)
        network.run(for: .seconds(4))
        network.isOpen = { _, _, _ in true }
        network.thaw(7)
        try #require(network.state(of: 59, at: 7) == .alive)
        network.run(for: .seconds(14))
        #expect(network.state(of: 59, at: 7) == .dead)
    }

    @Test(.slow, arguments: 1...4 as ClosedRange<UInt64>)
    func `more deaths than fit in a probe are noticed within 25 seconds`(seed: UInt64) throws {
        let network = VirtualNetwork(seed: seed, count: 40)
        try network.form()
        let begin = network.now
        network.isOpen = { from, to, _ in (from < 20) == (to < 20) }
        network.run(for: .seconds(25))
        for (near, far) in [(0..<20, 20..<40), (20..<40, 0..<20)] {
            #expect(network.deaths(of: far, seenBy: near, since: begin) == 400)
            #expect(network.deaths(of: near, seenBy: near, since: begin) == 0)
        }
    }

    @Test(.slow, arguments: [SuspicionRules.remindersMax, SuspicionRules.remindersMax + 1])
    func `a probe's reminders are bounded, and fit its datagram`(dead: Int) throws {
        let network = try network(of: 20, dead: dead)
        var membership = try #require(network.machines[0].membership)
        let reminders = membership.drawReminders()
        #expect(reminders.count == SuspicionRules.remindersMax)
        let longest = network.accusation(of: 19, incarnation: .max, by: 0).encoded.count
        #expect(
            reminders.count * longest + GossipMessage.piggybackSizeBytesMax
                < Disseminator.newsSizeBytesMax)
    }

    @Test func `reminders end after two rounds`() throws {
        let network = try network(of: 6, dead: 1)
        network.run(for: .seconds(9))
        #expect(network.machines[0].membership?.drawReminders().count == 1)
        network.run(for: .seconds(2))
        #expect(network.machines[0].membership?.drawReminders().count == 0)
    }
}

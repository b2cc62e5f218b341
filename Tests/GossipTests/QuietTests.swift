import Model
import TestSupport
import Testing

@testable import Gossip
@testable import GossipHarness

@Suite struct QuietTests {
    @Test func `an idle cluster is quiet`() throws {
        let network = VirtualNetwork(seed: 14, count: 20)
        try network.form()
        network.run(for: .seconds(30))
        let before = network.machines.reduce(0) { $0 + $1.packetsSent }
        network.run(for: .seconds(100))
        let packets = network.machines.reduce(0) { $0 + $1.packetsSent } - before
        #expect(Double(packets) / (20 * 100) <= 2.4)
        for machine in network.machines {
            #expect(machine.membership?.disseminator.isEmpty == true)
            #expect(machine.membership?.fingerprint == network.machines[0].membership?.fingerprint)
        }
    }

    @Test func `each probe carries the piggyback payloads of both sides`() throws {
        let network = VirtualNetwork(seed: 17, count: 2)
        try network.form(settling: .seconds(5))
        for number in 0..<2 { network.machines[number].membership?.piggyback = [UInt8(number), 9] }
        network.run(for: .seconds(10))
        let heard = network.machines[0].notes.piggybacks.filter { $0.from == network.id(1) }
        #expect(heard.allSatisfy { $0.piggyback == [1, 9] })
        // Each node probes once a second, but the first of the ten probes may carry no piggyback
        // payload yet.
        #expect(heard.count { $0.isAnswer } >= 9)
        #expect(heard.count { !$0.isAnswer } >= 9)
    }

    @Test(.slow) func `members that agree skip most member list exchanges, but not all`() throws {
        let network = VirtualNetwork(seed: 18, count: 4)
        try network.form(settling: .seconds(60))
        func frames(within time: Duration) -> Int {
            network.recorded = []
            network.run(for: time)
            return (network.recorded ?? []).count { $0.channel == .stream }
        }
        // A node's timer for exchanging member lists fires every 30 s ± 25 %, but in a quiet
        // cluster nine in ten exchanges are skipped. An exchange is two frames: a request and its
        // reply.
        let count = frames(within: .seconds(3_000))
        #expect((4 * 2 * 8...4 * 2 * 12).contains(count))
    }
}

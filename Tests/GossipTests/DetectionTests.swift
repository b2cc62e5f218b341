import Model
import TestSupport
import Testing

@testable import Gossip
@testable import GossipHarness

/// How soon a dead node is detected with the `lan` profile, and how long a live one may be silent.
///
/// The two goals conflict. With twenty members, some node must detect a death within six seconds,
/// and a silence of five seconds must be tolerated.
@Suite struct DetectionTests {
    private func network(of count: Int, seed: UInt64) throws -> VirtualNetwork {
        let network = VirtualNetwork(seed: seed, count: count)
        try network.form()
        // Vary the phase within the probe interval.
        network.run(for: .milliseconds(Int64(seed * 137 % 1_000)))
        return network
    }

    /// Five of these seeds were chosen because they fail if `suspicionFactor` is only 3.
    @Test(.slow, arguments: [4, 5, 12, 35, 48, 1, 2, 3] as [UInt64])
    func `a node frozen for five seconds is not declared dead, and declares nobody dead`(
        seed: UInt64
    ) throws {
        let network = try network(of: 20, seed: seed)
        let begin = network.now
        network.freeze(19)
        network.run(for: .seconds(5))
        network.thaw(19)
        network.run(for: .seconds(5))
        #expect(network.deaths(of: 0..<20, seenBy: 0..<20, since: begin) == 0)
        #expect(network.allSee(0..<20))
    }

    @Test(.slow, arguments: 1...5 as ClosedRange<UInt64>)
    func `a death that ends a stream is probed at once`(seed: UInt64) throws {
        let network = try network(of: 20, seed: seed)
        network.kill(19)
        network.tell(0, .streamEnded(network.id(19)))
        network.run(for: .milliseconds(5_150))
        #expect(network.state(of: 19, at: 0) == .dead)
    }

    @Test func `streams that end cost a living member one probe at a time, and no suspicion`()
        throws
    {
        let network = try network(of: 6, seed: 1)
        let begin = network.now
        network.recorded = []
        for _ in 0..<10 { network.tell(0, .streamEnded(network.id(5))) }
        #expect(network.recorded?.map(\.to) == [5])
        network.run(for: .seconds(10))
        #expect(network.machines.flatMap(\.notes.changes).allSatisfy { $0.at < begin })
    }

    @Test(.slow, arguments: [Probes.activeMax, Probes.activeMax + 1])
    func `streams that end together start a bounded number of probes`(count: Int) throws {
        let network = try network(of: 20, seed: 1)
        network.recorded = []
        for number in 1...count { network.tell(0, .streamEnded(network.id(number))) }
        #expect(network.recorded?.map(\.to) == Array(1...Probes.activeMax))
    }

    @Test func `ended streams start no probes at an unhealthy or suspecting node`() throws {
        let network = try network(of: 6, seed: 1)
        let suspect = network.id(4)
        network.machines[0].membership?.failProbe(of: suspect)
        network.machines[1].membership?.detector.wasSuspected()
        network.recorded = []
        for number in [0, 1] { network.tell(number, .streamEnded(network.id(5))) }
        #expect(network.recorded?.isEmpty == true)
    }

    /// Late confirmations can move a suspicion's deadline into the past.
    ///
    /// The node must not conclude from the overdue timer that its own process has stalled.
    @Test func `a suspicion that others confirm late does not count as a stall`() throws {
        let network = try network(of: 6, seed: 1)
        var membership = try #require(network.machines[0].membership)
        let (accused, other) = (network.id(4), network.id(3))
        for node in [accused, other] { membership.failProbe(of: node) }
        let end = membership.context.now + .seconds(10)
        while let due = membership.nextDeadline, due <= end {
            membership.handle(.deadlineReached, at: due) { _ in }
        }
        membership.handle(.wallClock(network.wallTime), at: end) { _ in }
        #expect(membership.member(accused)?.state == .suspect)
        let incarnation = try #require(membership.member(accused)?.incarnation)
        let news = [1, 2].map { network.accusation(of: 4, incarnation: incarnation, by: $0) }
        membership.merge(news, from: network.id(1)) { _ in }
        membership.handle(.deadlineReached, at: end) { _ in }
        #expect(membership.member(accused)?.state == .dead)
        #expect(membership.table[other]?.suspicion?.standstill == .zero)
    }

    @Test(.slow, arguments: [(20, 6.0, 6.3), (40, 7.0, 7.3)])
    func `the median times until the first and all nodes detect a death are in bounds`(
        count: Int, first: Double, all: Double
    ) throws {
        let deaths = 1_000 / count
        var firsts: [Double] = []
        var lasts: [Double] = []
        let network = try network(of: count, seed: 1)
        for death in 0..<deaths {
            // Vary the phase within the probe interval.
            network.run(for: .milliseconds(3_000 + death * 137 % 1_000))
            let begin = network.now
            let victim = 1 + death % (count - 1)
            network.kill(victim)
            network.run(for: .seconds(20))
            let times = network.machines.indices.flatMap { observer in
                network.machines[observer].notes.changes.filter {
                    $0.at >= begin && $0.state == .dead
                }
            }.map { Double(($0.at - begin).nanoseconds) / 1e9 }
            #expect(times.count == count - 1)
            firsts.append(times.min() ?? 60)
            lasts.append(times.max() ?? 60)
            try network.start(victim)
        }
        #expect(firsts.sorted()[deaths / 2] <= first)
        #expect(lasts.sorted()[deaths / 2] <= all)
    }
}

import Model
import Testing

@testable import Gossip
@testable import GossipHarness

/// Members that are short of CPU do not keep each other overloaded; profile `lan`.
@Suite struct OverloadTests {
    /// Loses 30 % of all packets for a minute; returns how often a member is shown as failed from 10 s to
    /// 20 s after that.
    private func failuresAfterLoss(in network: VirtualNetwork) -> Int {
        let all = network.machines.indices
        (network.datagramLoss, network.streamLoss) = (0.3, 0.3)
        network.run(for: .seconds(60))
        (network.datagramLoss, network.streamLoss) = (0, 0)
        network.run(for: .seconds(10))
        let (failed, begin) = (network.failedCount, network.now)
        network.run(for: .seconds(10))
        return failed + network.deaths(of: all, seenBy: all, since: begin)
    }

    @Test(arguments: 1...3 as ClosedRange<UInt64>)
    func `forty slow nodes show nobody as failed ten seconds after a minute of loss`(seed: UInt64)
        throws
    {
        let network = VirtualNetwork(seed: seed, count: 40)
        try network.startFormed()
        network.processors = Processors(
            machines: 40, cores: 40,
            costs: Processors.Costs(datagram: .milliseconds(15), frame: .milliseconds(45)))
        let failures = failuresAfterLoss(in: network)
        withKnownIssue("every member probes every suspect") { #expect(failures == 0) }
    }
}

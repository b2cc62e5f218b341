import Model
import SimulationHarness
import TestSupport
import Testing

@Suite(.slow) struct IdleTests {
    /// The IP packets that a node sends per second in a cluster without tasks.
    ///
    /// A frame on a TCP stream counts as two packets: its segment and the acknowledgement. The
    /// connection's own overhead is left out.
    private func packetsPerSecond(nodes: Int, seed: UInt64) -> Double {
        var scenario = Scenario(seed: seed, nodeCount: nodes, taskCount: 0)
        scenario.faultKinds = []
        scenario.profile = .lan
        let world = World(scenario)
        world.form()
        // Run until the longer initial leases have expired.
        world.run(until: world.now + 150_000_000_000)
        let before = world.counts
        let span: Int64 = 200
        world.run(until: world.now + span * 1_000_000_000)
        #expect(world.checker.violation == nil)
        let sent =
            world.counts.datagrams - before.datagrams
            + 2 * (world.counts.frames - before.frames)
        return Double(sent) / Double(span) / Double(nodes)
    }

    @Test(arguments: [5, 20])
    func `an idle cluster is nearly silent, however large it is`(nodes: Int) {
        #expect(packetsPerSecond(nodes: nodes, seed: 1) <= 2.4)
    }
}

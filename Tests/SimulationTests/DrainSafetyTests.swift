import Cluster
import SimulationHarness
import Testing

/// Nodes are drained and resumed while everything else goes wrong.
@Suite struct DrainSafetyTests {
    private func run(seed: UInt64, mutation: NodeMutation? = nil) -> RunReport {
        var scenario = Scenario(seed: seed, nodeCount: 4, taskCount: 40)
        (scenario.drainChance, scenario.longTaskShare) = (1, 0.6)
        if let mutation {
            (scenario.nodeCount, scenario.faultKinds, scenario.isSwarm) = (2, [.crash], false)
            scenario.mutation = .node(mutation)
        }
        return World.run(scenario)
    }

    @Test func `drains finish under faults, and lose no task`() {
        let reports = (0..<2 as Range<UInt64>).map { run(seed: $0) }
        #expect(reports.compactMap(\.violation) == [])
        #expect(reports.contains { $0.counts.drains > 0 && $0.counts.drainMoves > 0 })
    }

    @Test(arguments: [
        (NodeMutation.forgetsDrain, "claimed tasks although"),
        (.movesLastAttempts, "may not run again"), (.drainsWithoutWaiting, "but still runs"),
    ])
    func `a broken drain is noticed`(mutation: NodeMutation, finding: String) {
        let isNoticed = (0..<50 as Range<UInt64>).contains {
            run(seed: $0, mutation: mutation).violation?.message.contains(finding) == true
        }
        #expect(isNoticed)
    }
}

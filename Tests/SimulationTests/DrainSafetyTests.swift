import Cluster
import Model
import SimulationHarness
import TestSupport
import Testing

/// Simulations in which nodes are drained and resumed under injected faults.
@Suite(.slow) struct DrainSafetyTests {
    private func run(seed: UInt64, mutation: NodeMutation? = nil) -> RunReport {
        var scenario = Scenario(seed: seed, nodeCount: 3, taskCount: 40)
        (scenario.drainChance, scenario.longTaskShare) = (1, 0.6)
        if let mutation {
            (scenario.nodeCount, scenario.faultKinds, scenario.isSwarm) = (2, [.crash], false)
            (scenario.taskCount, scenario.arrayShare, scenario.fileScale) = (30, 0, 0)
            scenario.mutation = .node(mutation)
        }
        return World.run(scenario)
    }

    @Test func `drains finish under faults, and lose no task`() {
        var (drains, moves) = (0, 0)
        for seed in 0..<30 as Range<UInt64> where drains < 4 || moves < 2 {
            let report = run(seed: seed)
            #expect(report.violation == nil)
            drains += report.counts.drains
            moves += report.counts.drainMoves
        }
        #expect(drains >= 4 && moves >= 2)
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

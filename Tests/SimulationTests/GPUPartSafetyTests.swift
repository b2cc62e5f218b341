import Cluster
import Model
import SimulationHarness
import TestSupport
import Testing

/// Simulates tasks with parts of GPUs under all faults, with limits, preemption and kept room.
@Suite(.slow) struct GPUPartSafetyTests {
    private func run(seed: UInt64, mutation: NodeMutation? = nil) -> RunReport {
        var scenario = Scenario(seed: seed, nodeCount: 3, taskCount: 80)
        (scenario.deviceChance, scenario.partChance, scenario.isRollingUpgrade) = (1, 1, false)
        (scenario.limitChance, scenario.preemptionChance, scenario.longTaskShare) = (1, 1, 0.6)
        if let mutation {
            (scenario.nodeCount, scenario.faultKinds, scenario.isSwarm) = (1, [.crash], false)
            (scenario.limitChance, scenario.preemptionChance) = (0, 0)
            scenario.mutation = .node(mutation)
        }
        return World.run(scenario)
    }

    @Test func `parts fit their card, and never meet a whole-card task`() {
        let reports = (0..<3).map { run(seed: $0) }
        #expect(reports.compactMap(\.violation).isEmpty)
        #expect(reports.contains { $0.counts.sharedParts > 0 && $0.counts.partWarnings > 0 })
    }

    @Test(arguments: [
        (NodeMutation.forgetsInheritedParts, "add up to more"),
        (.sharesWholeGPUs, "has two holders"), (.ignoresGPUMemoryUse, "that is in use"),
    ])
    func `a node that miscounts parts is noticed`(mutation: NodeMutation, finding: String) {
        let violations = (0..<100 as Range<UInt64>).lazy.compactMap {
            run(seed: $0, mutation: mutation).violation
        }
        let isNoticed = violations.contains { $0.message.contains(finding) }
        #expect(isNoticed)
    }

    @Test func `with parts, small tasks end sooner, and whole-card tasks still run`() {
        let (whole, parts) = (
            GPUPartStudy(slowdown: nil, seed: 1), GPUPartStudy(slowdown: 1, seed: 1)
        )
        #expect(whole.violation == nil && parts.violation == nil)
        #expect(parts.small.mean < whole.small.mean / 3)
        #expect(parts.whole.longest < whole.whole.longest + 60)
    }
}

import Cluster
import Model
import SimulationHarness
import TestSupport
import Testing

/// Simulates tasks with devices and counted resources under all faults.
@Suite(.slow) struct DeviceSafetyTests {
    private func run(seed: UInt64, mutation: NodeMutation? = nil) -> RunReport {
        var scenario = Scenario(seed: seed, nodeCount: 3, taskCount: 60)
        scenario.deviceChance = 1
        scenario.longTaskShare = 0.6
        if let mutation {
            // Both mutations show with a single node that crashes and restarts.
            (scenario.nodeCount, scenario.faultKinds, scenario.isSwarm) = (1, [.crash], false)
            scenario.mutation = .node(mutation)
        }
        return World.run(scenario)
    }

    @Test(arguments: 0..<3 as Range<UInt64>)
    func `no device has two holders, and no count is exceeded`(seed: UInt64) {
        let report = run(seed: seed)
        #expect(report.violation == nil)
        #expect(report.counts.deviceAssignments > 0 && report.counts.deviceChanges > 0)
    }

    @Test(arguments: [
        (NodeMutation.forgetsInheritedDevices, "has two holders"),
        (.forgetsInheritedCounts, "exceeds its count of licence"),
    ])
    func `a daemon that forgets what it has inherited is noticed`(
        mutation: NodeMutation, finding: String
    ) {
        let violations = (0..<100 as Range<UInt64>).lazy.compactMap {
            run(seed: $0, mutation: mutation).violation
        }
        let isNoticed = violations.contains { $0.message.contains(finding) }
        #expect(isNoticed)
    }
}

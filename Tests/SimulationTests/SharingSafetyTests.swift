import Cluster
import Model
import SimulationHarness
import TestSupport
import Testing

/// Kept room and preemption under all faults.
@Suite(.slow) struct SharingSafetyTests {
    private func run(seed: UInt64, mutation: NodeMutation? = nil) -> RunReport {
        var scenario = Scenario(seed: seed, nodeCount: 3, taskCount: 60)
        (scenario.preemptionChance, scenario.deviceChance) = (1, 0.5)
        if let mutation {
            // These mutations show without any injected fault.
            (scenario.nodeCount, scenario.faultKinds, scenario.isSwarm) = (2, [], false)
            scenario.mutation = .node(mutation)
        }
        return World.run(scenario)
    }

    @Test func `only preemptible tasks are stopped, and every rule is used`() {
        var unseen = Set(SharingActivity.allCases)
        for seed in 0..<100 as Range<UInt64> where seed < 4 || !unseen.isEmpty {
            let report = run(seed: seed)
            #expect(report.violation == nil, "seed \(seed)")
            unseen.subtract(report.counts.sharing.keys)
        }
        #expect(unseen.isEmpty)
    }

    @Test(arguments: [
        (NodeMutation.preemptsAnyTask, "is not preemptible"),
        (.startsBesideVictims, "is over its capacity"),
        (.givesKeptRoomAway, "the room that it keeps"),
        (.preemptsWithoutShares, "stop each other in turn"),
    ])
    func `a broken rule is noticed`(mutation: NodeMutation, finding: String) {
        let violations = (0..<100 as Range<UInt64>).lazy.compactMap {
            run(seed: $0, mutation: mutation).violation
        }
        let isNoticed = violations.contains { $0.message.contains(finding) }
        #expect(isNoticed)
    }
}

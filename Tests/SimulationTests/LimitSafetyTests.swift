import Cluster
import Model
import SimulationHarness
import TestSupport
import Testing

/// Simulations in which an admin changes submitters' limits under injected faults.
@Suite(.slow) struct LimitSafetyTests {
    private static func scenario(_ seed: UInt64) -> Scenario {
        var scenario = Scenario(seed: seed, nodeCount: 3, taskCount: 50)
        (scenario.limitChance, scenario.deviceChance) = (1, 1)
        (scenario.safetyPhase, scenario.awaitsCleanup) = (.seconds(12), false)
        scenario.isRollingUpgrade = false
        return scenario
    }

    @Test(arguments: 1...3 as ClosedRange<UInt64>)
    func `no node claims beyond a limit, and all agree on the limits in the end`(seed: UInt64) {
        let report = World.run(Self.scenario(seed))
        #expect(report.violation == nil)
        #expect(report.counts.limitedClaims > 0)
    }

    @Test(arguments: [
        (NodeMutation.limitsIgnoreOwnBatch, "asked for tasks that put"),
        (.limitsCountEndedTasks, "miscounted"), (.ignoresTaskLimit, "of unfinished tasks"),
    ])
    func `a broken rule is noticed within twenty seeds`(mutation: NodeMutation, message: String) {
        var violation: Violation?
        for seed in 1...20 as ClosedRange<UInt64> where violation == nil {
            var scenario = Self.scenario(seed)
            (scenario.faultKinds, scenario.isSwarm) = ([], false)
            scenario.mutation = .node(mutation)
            // With fewer tasks, a submitter seldom reaches a limit of unfinished ones.
            if mutation == .ignoresTaskLimit { scenario.taskCount = 150 }
            violation = World.run(scenario).violation
        }
        #expect(violation?.message.contains(message) == true)
    }
}

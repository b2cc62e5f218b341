import Cluster
import Model
import SimulationHarness
import TestSupport
import Testing

/// Simulations in which members and runs start from the files of those before them, under injected faults.
@Suite(.slow) struct SequenceSafetyTests {
    private static func scenario(_ seed: UInt64) -> Scenario {
        var scenario = Scenario(seed: seed, nodeCount: 3, taskCount: 80)
        (scenario.hasSequences, scenario.arrayShare, scenario.dataChance) = (true, 0.5, 1)
        (scenario.updateChance, scenario.requeueChance, scenario.hasHugeArray) = (0, 0, false)
        (scenario.safetyPhase, scenario.isRollingUpgrade) = (.seconds(30), false)
        (scenario.hasTimedWork, scenario.hasRetries) = (true, true)
        scenario.retention = seed.isMultiple(of: 2) ? .seconds(2) : nil
        return scenario
    }

    @Test func `each member and run has the files of the one before it`() {
        let reports = (1...20).map { World.run(Self.scenario($0)) }
        for (seed, report) in zip(1..., reports) {
            #expect(report.violation == nil, "seed \(seed)")
        }
        for activity in SequenceActivity.allCases {
            #expect(reports.contains { $0.counts.sequences[activity] != nil }, "\(activity)")
        }
    }

    @Test(arguments: [
        (Mutation.table(.collectsContinuedRun), "without the files of its predecessor"),
        (.node(.keepsFirstDataVersion), "an outdated data set"),
    ])
    func `a broken rule is noticed within forty seeds`(mutation: Mutation, message: String) {
        var violation: Violation?
        for seed in 1...40 as ClosedRange<UInt64> where violation == nil {
            var scenario = Self.scenario(seed)
            scenario.mutation = mutation
            violation = World.run(scenario).violation
        }
        #expect(violation?.message.contains(message) == true, "\(violation?.message ?? "none")")
    }
}

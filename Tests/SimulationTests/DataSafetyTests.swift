import Cluster
import Model
import SimulationHarness
import TestSupport
import Testing

/// Simulations in which users upload, use and remove data sets under injected faults.
@Suite(.slow) struct DataSafetyTests {
    private static func scenario(_ seed: UInt64) -> Scenario {
        var scenario = Scenario(seed: seed, nodeCount: 4, taskCount: 40)
        (scenario.dataChance, scenario.safetyPhase) = (1, .seconds(20))
        (scenario.isRollingUpgrade, scenario.awaitsCleanup) = (false, seed.isMultiple(of: 2))
        return scenario
    }

    @Test(arguments: 1...4 as ClosedRange<UInt64>)
    func `named sets and the versions of open tasks keep their copies`(seed: UInt64) {
        let report = World.run(Self.scenario(seed))
        #expect(report.violation == nil)
        #expect(
            report.counts.files[.dataPut, default: 0] > 0
                && report.counts.files[.dataUsed, default: 0] > 0)
    }

    @Test func `a wait that outlasts a fetch is noticed`() {
        let violations = (1...100 as ClosedRange<UInt64>).lazy.compactMap { seed in
            var scenario = Scenario(seed: seed, nodeCount: 4, taskCount: 40)
            (scenario.longTaskShare, scenario.arrayShare) = (1, 0)
            scenario.capacity.cpuMillis = 1_000
            (scenario.faultKinds, scenario.isSwarm, scenario.dataChance) = ([], false, 1)
            (scenario.isBudgetTight, scenario.hasSmallDisks) = (false, false)
            (scenario.isRollingUpgrade, scenario.awaitsCleanup) = (false, false)
            (scenario.safetyPhase, scenario.mutation) = (.seconds(5), .node(.outwaitsFetch))
            return World.run(scenario).violation?.message
        }
        #expect(violations.first { _ in true }?.contains("longer than a fetch") == true)
    }

    @Test(arguments: [NodeMutation.forgetsDataSets, .dropsDataCopies])
    func `a broken rule is noticed within twenty seeds`(mutation: NodeMutation) {
        var violation: Violation?
        for seed in 1...20 as ClosedRange<UInt64> where violation == nil {
            var scenario = Self.scenario(seed)
            (scenario.faultKinds, scenario.isSwarm) = ([], false)
            (scenario.isBudgetTight, scenario.fileScale) = (true, 6)
            scenario.mutation = .node(mutation)
            violation = World.run(scenario).violation
        }
        #expect(violation?.message.contains("data set") == true)
    }
}

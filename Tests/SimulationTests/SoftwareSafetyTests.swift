import Cluster
import Model
import SimulationHarness
import TestSupport
import Testing

/// Simulations of tasks with installed folders, and a small study of tasks with input data.
@Suite(.slow) struct SoftwareSafetyTests {
    private static func scenario(_ seed: UInt64) -> Scenario {
        var scenario = Scenario(seed: seed, nodeCount: 3, taskCount: 50)
        (scenario.faultKinds, scenario.isSwarm) = ([], false)
        (scenario.softwareChance, scenario.safetyPhase) = (1, .seconds(12))
        (scenario.isBudgetTight, scenario.isRollingUpgrade) = (false, false)
        scenario.awaitsCleanup = false
        return scenario
    }

    @Test(arguments: [
        (NodeMutation.ignoresSystemFiles, "although it lacks"), (.ignoresMissingData, "too early"),
        (.ignoresArchitecture, " for x86_64"), (.movesUnsearchedFiles, "programs are for aarch64"),
    ])
    func `a broken rule is noticed within fifty seeds`(mutation: NodeMutation, message: String) {
        var violation: Violation?
        for seed in 1...50 as ClosedRange<UInt64> where violation == nil {
            var scenario = Self.scenario(seed)
            scenario.mutation = .node(mutation)
            violation = World.run(scenario).violation
        }
        #expect(violation?.message.contains(message) == true)
    }

    @Test(arguments: [("proportional", "proportional(dataDelay=0s)"), ("centralData", "central")])
    func `a data-aware policy fetches far less on a quiet cluster`(aware: String, blind: String)
        throws
    {
        let fetched = try [aware, blind].map { policy in
            var study = FairnessStudy(seed: 1, nodeCount: 5, taskCount: 30, load: 0.1)
            try study.set("policy", to: policy)
            try study.set("data_sets", to: "6")
            try study.set("mean", to: "2s")
            let result = World.study(study)
            #expect(result.violation == nil)
            return try #require(result.measures[.fetched]) * 30 / Double(1 << 30)
        }
        // The second policy ignores data locality, so it may copy each of the six data sets to up
        // to three more nodes.
        #expect(fetched[0] <= 1 && (6...18).contains(fetched[1].rounded()))
    }
}

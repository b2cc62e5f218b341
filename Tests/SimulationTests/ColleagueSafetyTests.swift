import Cluster
import Model
import SimulationHarness
import TestSupport
import Testing

/// Simulations of swapped UIDs, limits of time, daily totals, and a node that fails everything.
@Suite(.slow) struct ColleagueSafetyTests {
    @Test(arguments: [
        (NodeMutation.ignoresUserMismatch, "who has its UID there"),
        (.ignoresTimeoutLimit, "or of time"), (.countsAttemptsAgain, "and started only"),
    ])
    func `a broken rule is noticed in a run that passes without it`(
        mutation: NodeMutation, message: String
    ) throws {
        var scenario = Scenario(seed: 0, nodeCount: 3, taskCount: 40)
        (scenario.faultKinds, scenario.isSwarm) = ([.crash], false)
        (scenario.accountChance, scenario.limitChance) = (1, 1)
        (scenario.isRollingUpgrade, scenario.mutation) = (false, .node(mutation))
        var violation: Violation?
        while violation == nil, scenario.seed < 30 {
            scenario.seed += 1
            violation = World.run(scenario).violation
        }
        #expect(try #require(violation).message.contains(message))
        scenario.mutation = nil
        #expect(World.run(scenario).violation == nil)
    }

    @Test(arguments: 1...3 as ClosedRange<UInt64>)
    func `with one of five nodes bad, nine in ten single tasks complete`(seed: UInt64) {
        let study = BadNodeStudy(.node, seed: seed)
        let unguarded = BadNodeStudy(.node, seed: seed, mutation: .ignoresQuickFailures)
        print("seed \(seed): \(study.completeCount) complete, \(unguarded.completeCount) unguarded")
        #expect(study.violation == nil && study.blamed == ["n1"])
        #expect(study.completeCount >= BadNodeStudy.taskCount * 9 / 10)
        #expect(unguarded.completeCount < BadNodeStudy.taskCount / 2)
    }

    @Test(arguments: 1...3 as ClosedRange<UInt64>)
    func `a script that fails everywhere makes nobody else wait longer`(seed: UInt64) {
        let study = BadNodeStudy(.script, seed: seed)
        let unguarded = BadNodeStudy(.script, seed: seed, mutation: .ignoresQuickFailures)
        print("seed \(seed): a mean wait of \(study.meanWait) s, \(unguarded.meanWait) s unguarded")
        #expect(study.violation == nil && study.blamed.isEmpty)
        #expect(study.completeCount == BadNodeStudy.taskCount)
        #expect(study.meanWait <= unguarded.meanWait * 1.01)
    }
}

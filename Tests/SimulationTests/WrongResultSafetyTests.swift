import Model
import SimulationHarness
import TestSupport
import Testing

/// Simulations in which programs exit with 0 and leave wrong results, under injected faults.
@Suite(.slow) struct WrongResultSafetyTests {
    private static func scenario(_ seed: UInt64) -> Scenario {
        var scenario = Scenario(seed: seed, nodeCount: 3, taskCount: 60)
        (scenario.hasWrongResults, scenario.safetyPhase) = (true, .seconds(20))
        return scenario
    }

    @Test func `no task completes with wrong results, and none fails without`() {
        #expect((1...4).compactMap { World.run(Self.scenario($0)).violation }.isEmpty)
    }

    @Test func `a node that lets such a task complete is noticed`() {
        var scenario = Self.scenario(1)
        scenario.mutation = .node(.completesWrongResults)
        #expect(World.run(scenario).violation?.message.contains("its results are wrong") == true)
    }
}

import SimulationHarness
import TestSupport
import Testing

@Suite(.slow) struct ReportedUseTests {
    @Test func `under faults a node's reported use is recent and true, or unknown`() {
        let results = ([7, 15, 19] as [UInt64]).map { seed in
            var scenario = Scenario(seed: seed, nodeCount: 4, taskCount: 30)
            (scenario.hasDashboards, scenario.arrayShare) = (true, 0)
            (scenario.faultKinds, scenario.isSwarm) = ([.loss, .reboot], false)
            scenario.safetyPhase = .seconds(60)
            return World.run(scenario)
        }
        #expect(results.compactMap(\.violation?.message) == [])
        #expect(results.contains { $0.counts.useReadings > 0 })
        #expect(results.contains { $0.counts.useSamples > 0 })
    }
}

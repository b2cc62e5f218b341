import Cluster
import Model
import TestSupport
import Testing

@testable import SimulationHarness

/// Simulations in which claims take so long that the lock's leader raises the steal factor.
@Suite struct SlowLockTests {
    private func scenario(_ seed: UInt64, faults: [FaultKind]) -> Scenario {
        var scenario = Scenario(seed: seed, nodeCount: 10, taskCount: 40)
        (scenario.faultKinds, scenario.isSwarm) = (faults, false)
        (scenario.safetyPhase, scenario.awaitsCleanup) = (.seconds(10), false)
        (scenario.arrayShare, scenario.isRollingUpgrade, scenario.longTaskShare) = (0, false, 0)
        return scenario
    }

    /// The first seeds whose `delay` fault makes packets take up to 30 ms.
    private func slowScenarios(_ count: Int, faults: [FaultKind] = [.delay]) -> [Scenario] {
        let slow = (1...100).lazy.map { scenario($0, faults: faults) }
            .filter { World($0).faults.conditions.delayMax == .milliseconds(30) }
        return Array(slow.prefix(count))
    }

    @Test(.slow) func `the factor rises under faults, and the promises hold`() {
        let reports = slowScenarios(4, faults: [.delay, .loss, .crash, .partition, .drift])
            .map { World.run($0) }
        #expect(reports.compactMap(\.violation?.message) == [])
        #expect(reports.contains { $0.counts.stealFactorMax >= 4 })
    }

    @Test(.slow) func `a broken rule is noticed in a run that passes without it`() throws {
        var violation: Violation?
        for var scenario in slowScenarios(6) where violation == nil {
            scenario.mutation = .node(.ignoresStealFactor)
            violation = World.run(scenario).violation
            scenario.mutation = nil
            if violation != nil { #expect(World.run(scenario).violation == nil) }
        }
        #expect(try #require(violation).message.contains("too early for a steal factor"))
    }

    @Test(.slow) func `with claims of 105 ms, a task costs at most five requests`() throws {
        var study = FairnessStudy(seed: 1, nodeCount: 100, taskCount: 500, load: 0.2)
        (study.fidelity, study.meanService, study.warmUpShare) = (.stealing, .seconds(4), 0.4)
        try study.set("delay", to: "20ms-30ms")
        let result = World.study(study)
        #expect(result.violation == nil && result[.claimLatencyMean] > 0.095)
        #expect(result[.lockRequests] <= 5)
    }

    @Test func `a run measures what the median node and the leader spend`() throws {
        var scenario = scenario(1, faults: [])
        (scenario.nodeCount, scenario.taskCount, scenario.profile) = (11, 20, .lan)
        scenario.measureCosts()
        let report = World.run(scenario)
        let costs = try #require(report.costs)
        #expect(costs.idle.median[.claimRequests] == 0 && costs.idle.median[.messagesSent] > 0)
        #expect((0.8...3).contains(costs.claimRequestsPerTask))
        for kind in [Spending.Kind.messagesSent, .bytesReceived, .syncs, .bytesWritten] {
            #expect(costs.perTask.leader[kind] > costs.perTask.median[kind], "\(kind)")
            #expect(costs.perTask.median[kind] > 0, "\(kind)")
        }
    }
}

import Cluster
import Model
import SimulationHarness
import TestSupport
import Testing

/// Simulates tasks that pause on a partition, mixed with other tasks and under all faults.
@Suite(.slow) struct PauseSafetyTests {
    private func run(seed: UInt64) -> RunReport {
        var scenario = Scenario(seed: seed, nodeCount: 4, taskCount: 25)
        (scenario.pauseChance, scenario.rankChance, scenario.longTaskShare) = (1, 0.5, 1)
        return World.run(scenario)
    }

    @Test func `attempts pause, go on and are given up, and no promise is broken`() {
        var unseen = Set(PauseActivity.allCases)
        for seed in 0..<200 as Range<UInt64> where seed < 4 || !unseen.isEmpty {
            let report = run(seed: seed)
            #expect(report.violation == nil, "seed \(seed)")
            unseen.subtract(report.counts.pauses.keys)
        }
        #expect(unseen.isEmpty)
    }

    /// The violations found in simulations of long tasks under one-way network faults, after
    /// `damage` has modified each scenario.
    private func findings(_ damage: @escaping (inout Scenario) -> Void) -> some Sequence<String> {
        (0..<60 as Range<UInt64>).lazy.compactMap { seed in
            var scenario = Scenario(seed: seed, nodeCount: 5, taskCount: 40)
            (scenario.pauseChance, scenario.longTaskShare) = (1, 1)
            (scenario.faultKinds, scenario.isSwarm) = ([.oneway], false)
            scenario.safetyPhase = .seconds(90)
            damage(&scenario)
            return World.run(scenario).violation?.message
        }
    }

    @Test func `a leader without patience is noticed`() {
        let messages = findings { $0.mutation = .node(.hasNoPatience) }
        #expect(messages.contains { $0.contains("within its patience") })
    }

    @Test func `a leader that drops an attempt needlessly is noticed`() {
        let messages = findings {
            ($0.mutation, $0.nodeCount, $0.arrayShare) = (.node(.dropsInVain), 3, 0)
            ($0.rankChance, $0.preemptionChance, $0.hasTimedWork) = (0, 0, false)
            ($0.capacity.cpuMillis, $0.taskCount) = (600, 25)
        }
        #expect(messages.contains { $0.contains("no other node has room") })
    }

    @Test func `a dropped attempt that runs on is noticed`() {
        let messages = findings {
            ($0.hasGuard, $0.faultKinds, $0.taskCount) = (false, [.crash], 90)
        }
        #expect(messages.contains { $0.contains("after it was dropped") })
    }

    @Test
    func `in the study, pausing loses less work than starting over, and waits less than waiting`() {
        var study = OutageStudy()
        study.jobCount = 2_000
        let results = [OutageStudy.Policy.rerun, .wait, .pause(patience: 1_800)].map {
            study.run(length: 3 * 86_400, under: $0, seed: 1)
        }
        #expect(results[2].lostPerThousand < results[0].lostPerThousand / 2)
        study.cuts.perMonth = 0
        study.outages.perMonth = 0
        let (waiting, pausing) = (
            study.run(length: 86_400, under: .wait, seed: 1),
            study.run(length: 86_400, under: .pause(patience: 1_800), seed: 1)
        )
        #expect(pausing.meanStretch < waiting.meanStretch)
    }
}

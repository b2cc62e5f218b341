import Cluster
import Model
import SimulationHarness
import TestSupport
import Testing

/// Tasks that pause, beside others and under all faults.
@Suite(.slow) struct PauseSafetyTests {
    private func run(seed: UInt64, mutation: NodeMutation? = nil) -> RunReport {
        var scenario = Scenario(seed: seed, nodeCount: 4, taskCount: 25)
        (scenario.pauseChance, scenario.rankChance, scenario.longTaskShare) = (1, 0.5, 1)
        scenario.mutation = mutation.map { .node($0) }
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

    @Test(arguments: [
        (NodeMutation.resumesUnclaimed, "after it was dropped"),
        (.hasNoPatience, "within its patience"),
    ])
    func `a broken rule is noticed`(mutation: NodeMutation, finding: String) {
        let violations = (0..<200 as Range<UInt64>).lazy.compactMap {
            run(seed: $0, mutation: mutation).violation
        }
        let isNoticed = violations.contains { $0.message.contains(finding) }
        #expect(isNoticed)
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

import Cluster
import Model
import SimulationHarness
import TestSupport
import Testing

/// Tasks on several nodes under all faults.
@Suite(.slow) struct RankSafetyTests {
    private func run(seed: UInt64, mutation: NodeMutation? = nil) -> RunReport {
        var scenario = Scenario(seed: seed, nodeCount: 4, taskCount: 25)
        (scenario.rankChance, scenario.checkpointChance, scenario.drainChance) = (1, 1, 0.5)
        // Use long tasks: a rank can outlive its rank 0 only if it runs for longer than a lease.
        if mutation == nil { scenario.longTaskShare = 1 }
        if mutation == .preemptsBeforeRoster { scenario.preemptionChance = 1 }
        scenario.mutation = mutation.map { .node($0) }
        return World.run(scenario)
    }

    @Test func `ranks start together and once, and every way to end is met`() {
        var unseen = Set(RankActivity.allCases)
        for seed in 0..<100 as Range<UInt64> where seed < 4 || !unseen.isEmpty {
            let report = run(seed: seed)
            #expect(report.violation == nil, "seed \(seed)")
            unseen.subtract(report.counts.ranks.keys)
        }
        #expect(unseen.isEmpty)
    }

    @Test(arguments: [
        (NodeMutation.startsOutsideRoster, "before its roster was ready"),
        (.endsWithRankZero, "a rank still runs"),
        (.outlivesRankZero, "did not converge"),
        (.claimsWithoutRoom, "too few nodes have room"),
        (.preemptsBeforeRoster, "had its nodes"),
    ])
    func `a broken rule is noticed`(mutation: NodeMutation, finding: String) {
        let violations = (0..<100 as Range<UInt64>).lazy.compactMap {
            run(seed: $0, mutation: mutation).violation
        }
        let isNoticed = violations.contains { $0.message.contains(finding) }
        #expect(isNoticed)
    }
}

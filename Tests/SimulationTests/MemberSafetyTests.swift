import Cluster
import Model
import SimulationHarness
import TestSupport
import Testing

/// Simulates these features under all faults: dependencies on a task's start or on array members,
/// canceling single array members, and excluding nodes.
@Suite(.slow) struct MemberSafetyTests {
    private func run(seed: UInt64, mutation: NodeMutation? = nil) -> RunReport {
        var scenario = Scenario(seed: seed, nodeCount: 3, taskCount: 60)
        (scenario.memberChance, scenario.arrayShare) = (1, 1)
        (scenario.hasLargeArray, scenario.hasHugeArray) = (false, false)
        scenario.mutation = mutation.map { .node($0) }
        return World.run(scenario)
    }

    @Test func `no rule is broken, and each is used`() {
        var unseen = Set(MemberActivity.allCases)
        for seed in 0..<200 as Range<UInt64> where seed < 4 || !unseen.isEmpty {
            let report = run(seed: seed)
            #expect(report.violation == nil, "seed \(seed)")
            unseen.subtract(report.counts.members)
        }
        #expect(unseen.isEmpty)
    }

    @Test func `a start before the parent's is noticed`() {
        let isNoticed = (0..<100 as Range<UInt64>).contains {
            run(seed: $0, mutation: .ignoresDependencies).violation?.message.contains(
                "before its parent") == true
        }
        #expect(isNoticed)
    }
}

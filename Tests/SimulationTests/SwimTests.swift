import SimulationHarness
import TestSupport
import Testing

@Suite struct SwimTests {
    /// A study with few enough nodes for a debug build; `Scripts/test --all` compares larger
    /// clusters with theory.
    private static let study = {
        var study = SwimStudy(nodeCount: 24, seed: 3)
        study.eventCount = 2
        return study
    }()

    @Test func `the same seed gives the same table`() {
        func table() -> String {
            SwimReport(nodeCount: 24, seed: 3, rows: SwimTests.study.rows(of: .leaves)).json
        }
        #expect(table() == table())
    }

    @Test(.slow) func `a leave that reaches every member directly needs no gossip`() throws {
        let few = try #require(SwimTests.study.rows(of: .leaves).first)
        #expect(few.theory == nil)
        #expect(few.verdict == .none)
        var study = SwimStudy(nodeCount: 80, seed: 3)
        study.eventCount = 20
        let more = try #require(study.rows(of: .leaves).first)
        // A leaving node notifies up to 64 peers directly. When the first of 80 nodes leaves, 15
        // peers learn of it only by gossip; by the last departure, all peers are notified directly.
        #expect(more.theory.map { (0.04...0.05).contains($0) } == true)
        #expect(more.verdict != .missed)
    }

    @Test func `a figure is met, missed or vague by its distance and its interval`() {
        func verdict(_ samples: [Double], theory: Double?) -> SwimRow.Verdict {
            SwimRow("x", unit: "s", theory: theory, samples: samples).verdict
        }
        #expect(verdict([10, 10.5, 9.5], theory: 10.9) == .met)
        #expect(verdict([10, 10.1, 9.9], theory: 12) == .missed)
        #expect(verdict([5, 10, 15], theory: 12) == .vague)
        #expect(verdict([1, 2], theory: nil) == .none)
        #expect(verdict([], theory: 1) == .missed)
        #expect(SwimRow("x", unit: "s", theory: 1, samples: [1, 1], of: 3).verdict == .missed)
        #expect(SwimRow("x", unit: "s", theory: nil, samples: [1], of: 2).verdict == .missed)
        #expect(SwimRow("x", unit: "", theory: 0, measured: 0).verdict == .met)
        #expect(SwimRow("x", unit: "", theory: 0, measured: 1).verdict == .missed)
    }
}

import Model
import TestSupport
import Testing

@testable import SimulationHarness

/// Tests the ideal shares of a study's users, and the shares that they get under each scheduler.
@Suite struct FairShareStudyTests {
    struct Division: CustomTestStringConvertible, Sendable {
        var testDescription: String
        var users: String
        var demands: [(cpu: Double, memory: Double)]
        var shares: [Double]
        var backlogged: [Bool]
    }

    @Test(
        .slow,
        arguments: [
            Division(
                testDescription: "what a light user leaves is split", users: "a,b,c",
                demands: [(0.1, 0), (1, 0), (5, 0)], shares: [0.1, 0.45, 0.45],
                backlogged: [false, true, true]),
            Division(
                testDescription: "weights", users: "a(weight=3),b", demands: [(2, 1), (2, 1)],
                shares: [0.75, 0.25], backlogged: [true, true]),
            Division(
                testDescription: "priorities", users: "a(priority=-1),b,c(priority=1)",
                demands: [(1, 0), (1, 0), (0.7, 0)], shares: [0, 0.3, 0.7],
                backlogged: [true, true, false]),
            Division(
                testDescription: "a user who needs no memory goes on when it runs out",
                users: "a,b,c", demands: [(0.2, 2), (0.2, 2), (2, 0)], shares: [0.5, 0.5, 0.9],
                backlogged: [true, true, true]),
            Division(
                testDescription: "a user without tasks", users: "a,b",
                demands: [(0, 0), (0.5, 0.2)],
                shares: [0, 0.5], backlogged: [false, false]),
        ])
    func `a cluster is divided by priority, then by dominant share`(row: Division) throws {
        let fair = FairShares(
            of: try [StudyUser](text: row.users),
            demands: row.demands.map { ResourceTotal(cpu: $0.cpu, memory: $0.memory) })
        for (user, share) in row.shares.enumerated() { #expect(abs(fair[user] - share) < 1e-9) }
        #expect(row.shares.indices.map(fair.isBacklogged) == row.backlogged)
    }

    @Test func `a large cluster gets more tasks, up to the limit`() throws {
        var study = FairnessStudy(seed: 1, nodeCount: 2, taskCount: 50, load: 1)
        try study.set("tasks_per_node", to: "10")
        #expect(Workload(study).tasks.count == 50)
        study.nodeCount = 8
        #expect(Workload(study).tasks.count == 80)
        try study.set("tasks_per_node", to: "1000000")
        #expect(study.drawnTaskCount == 1_000_000)
    }

    /// The cluster is overloaded, so that a wrong queue order changes the users' shares.
    ///
    /// If priorities were ignored, the user `urgent` would build up a backlog. If tasks ran in
    /// order of arrival, `anna` would get twice the share of `ben`.
    @Test(
        .slow,
        arguments: [
            ("centralDRF", Fidelity.whole, true), ("proportional", .whole, true),
            ("proportional", .stealing, true), ("central", .whole, false),
        ])
    func `submitters and priorities decide the order at both fidelities`(
        policy: String, fidelity: Fidelity, isFair: Bool
    ) throws {
        var study = FairnessStudy(seed: 1, nodeCount: 5, taskCount: 500, load: 2)
        study.fidelity = fidelity
        for (name, value) in [
            ("policy", policy), ("mean", "2s"), ("warmup", "0.3"),
            ("users", "urgent(share=2,priority=5),anna(share=4),ben(share=2)"),
        ] { try study.set(name, to: value) }
        let result = World.study(study)
        #expect(result.violation == nil)
        #expect((try #require(result.measures[.shareDeviation]) < 0.15) == isFair)
        #expect((try #require(result.measures[.lightWaitP95]) < 1.5) == isFair)
    }
}

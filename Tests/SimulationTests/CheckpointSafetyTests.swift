import Cluster
import Model
import SimulationHarness
import TestSupport
import Testing

/// Simulations with checkpoints, in which every mutation must be caught.
@Suite(.slow) struct CheckpointSafetyTests {
    struct Broken: Sendable, CustomTestStringConvertible {
        var mutation: NodeMutation
        var faults: [FaultKind] = []
        var nodes = 3
        var tasks = 60
        /// The first seed to try; later seeds are tried if its run no longer reaches the case under
        /// test.
        var seed: UInt64 = 1
        var hasRanks = false
        /// The fraction of tasks that have checkpoints.
        var share = 0.2
        var hasOversized = false
        var message: String
        var testDescription: String { mutation.rawValue }
    }

    @Test(arguments: [
        Broken(mutation: .recordsUncopiedCheckpoints, message: "that has no copy"),
        Broken(mutation: .skipsFinalCheckpoint, message: "without its last save"),
        Broken(
            mutation: .releasesBeforeCheckpointCopy, message: "before its checkpoint had a copy"),
        Broken(mutation: .trustsKilledPrograms, message: "half-written"),
        Broken(
            mutation: .skipsCheckpointInquiry, faults: [.oneway], nodes: 2,
            message: "does not say so"),
        Broken(mutation: .hidesCheckpointCaveat, faults: [.damage], message: "does not say so"),
        Broken(mutation: .discardsDoubtfulFolders, message: "discarded the doubtful folder"),
        Broken(
            mutation: .mergesWithoutLostRanks, faults: [.vanish], seed: 2, hasRanks: true, share: 1,
            message: "left out a rank"),
        Broken(
            mutation: .takesUnstartedRanksAsLost, hasRanks: true, share: 1,
            message: "without its last save"),
        Broken(
            mutation: .skipsRoundConfirmation, faults: [.slowdisk], tasks: 20, seed: 14,
            hasRanks: true,
            share: 1,
            message: "at one time"),
        Broken(mutation: .movesUnsavedTasks, share: 1, hasOversized: true, message: "is not safe"),
    ])
    func `a broken rule about checkpoints is noticed within fifty seeds`(row: Broken) {
        var violation: Violation?
        for seed in row.seed..<row.seed + 50 where violation == nil {
            var scenario = Scenario(seed: seed, nodeCount: row.nodes, taskCount: row.tasks)
            (scenario.faultKinds, scenario.isSwarm) = (row.faults, false)
            (scenario.checkpointChance, scenario.drainChance) = (1, 1)
            (scenario.isBudgetTight, scenario.isRollingUpgrade) = (false, false)
            (scenario.safetyPhase, scenario.arrayShare) = (.seconds(15), 0)
            if row.hasRanks { (scenario.rankChance, scenario.longTaskShare) = (1, 0.5) }
            (scenario.checkpointShare, scenario.hasOversizedCheckpoints) = (
                row.share, row.hasOversized
            )
            scenario.awaitsCleanup = false
            scenario.mutation = .node(row.mutation)
            violation = World.run(scenario).violation
        }
        #expect(violation?.message.contains(row.message) == true, "\(violation as Any)")
    }
}

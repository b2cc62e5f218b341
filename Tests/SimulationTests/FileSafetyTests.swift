import Cluster
import Foundation
import Model
import SimulationHarness
import TestSupport
import Testing

/// Simulations in which most tasks have files must reach every code path and catch every mutation.
@Suite(.slow) struct FileSafetyTests {
    private static func scenario(
        _ seed: UInt64, nodes: Int, tasks: Int, faults: [FaultKind], seconds: Int
    ) -> Scenario {
        var scenario = Scenario(seed: seed, nodeCount: nodes, taskCount: tasks)
        scenario.faultKinds = faults
        scenario.isSwarm = false
        scenario.safetyPhase = .seconds(seconds)
        scenario.fileScale = 6
        scenario.arrayShare = 0
        scenario.isBudgetTight = false
        scenario.isRollingUpgrade = false
        scenario.awaitsCleanup = false
        return scenario
    }

    struct Broken: Sendable, CustomTestStringConvertible {
        var mutation: NodeMutation
        var faults: [FaultKind] = []
        var nodes = 3
        var tasks = 20
        var seconds = 10
        /// The first seed to try; later seeds are tried if its run no longer exposes the mutation.
        var seed: UInt64 = 1
        var message: String
        var testDescription: String { mutation.rawValue }
    }

    @Test(arguments: [
        Broken(mutation: .acknowledgesBeforeCopy, message: "copies of the inputs"),
        Broken(mutation: .dropsNamedTrees, seconds: 80, message: "dropped the tree"),
        Broken(
            mutation: .skipsRepair, faults: [.damage], seed: 2,
            message: "only one node has the tree"),
        Broken(
            mutation: .closesWithoutOutputs, faults: [.freeze], nodes: 2, tasks: 60, seconds: 15,
            message: "are missing"),
    ])
    func `a broken rule about files is noticed within fifty seeds`(row: Broken) {
        var violation: Violation?
        for seed in row.seed..<row.seed + 50 where violation == nil {
            var scenario = Self.scenario(
                seed, nodes: row.nodes, tasks: row.tasks, faults: row.faults, seconds: row.seconds)
            scenario.retention = .seconds(3_600)
            scenario.mutation = .node(row.mutation)
            violation = World.run(scenario).violation
        }
        #expect(violation?.message.contains(row.message) == true)
    }

    @Test(arguments: [
        (Mutation.node(.evictsUnfetchedResults), "does not say so"),
        (.node(.removesResultsSilently), "does not say so"),
        (.table(.collectsUnfetchedTasks), "too early"),
    ])
    func `a broken rule about unfetched results is noticed`(mutation: Mutation, message: String) {
        let violations = (1...50 as ClosedRange<UInt64>).lazy.compactMap { seed in
            var scenario = Self.scenario(seed, nodes: 2, tasks: 40, faults: [], seconds: 60)
            (scenario.hasSmallDisks, scenario.mutation) = (true, mutation)
            scenario.retention = .seconds(message == "too early" ? 15 : 3_600)
            return World.run(scenario).violation?.message
        }
        #expect(violations.first { _ in true }?.contains(message) == true)
    }

    @Test(arguments: [
        NodeMutation.deletesPartialFiles, .deletesUnstoredFiles, .trustsUnnamedTrees,
        .deletesFoldersWithChunks, .removesFoldersSilently,
    ])
    func `each other way of deleting an attempt's files is noticed`(mutation: NodeMutation) {
        // Only about one seed in fifty loses power at the moment that `trustsUnnamedTrees` needs.
        let violations = (1...300 as ClosedRange<UInt64>).lazy.compactMap { seed in
            var scenario = Self.scenario(
                seed, nodes: 3, tasks: 60, faults: [.reboot, .partition, .freeze], seconds: 30)
            (scenario.mutation, scenario.retention) = (.node(mutation), .seconds(3_600))
            scenario.hasSmallDisks = mutation == .removesFoldersSilently
            scenario.arrayShare = mutation == .deletesFoldersWithChunks ? 1 : 0
            scenario.losesPowerWhileStoring = mutation == .trustsUnnamedTrees
            return World.run(scenario).violation?.message
        }
        let found = violations.first { _ in true }
        #expect(found?.contains("deleted the unstored files") == true, "\(found ?? "nothing")")
    }

    @Test(arguments: [
        (NodeMutation.stopsBeforeEvicting, "before it had evicted what can be made again"),
        (.removesTooManyFiles, "lost more files than"),
        (.evictsAnySnapshot, "the newest or being read"),
    ])
    func `a wrong order of making room is noticed`(mutation: NodeMutation, message: String) {
        let violations = (1...50 as ClosedRange<UInt64>).lazy.compactMap { seed in
            var scenario = Self.scenario(seed, nodes: 2, tasks: 60, faults: [], seconds: 20)
            (scenario.hasSmallDisks, scenario.mutation) = (true, .node(mutation))
            return World.run(scenario).violation?.message
        }
        let found = violations.first { _ in true }
        #expect(found?.contains(message) == true, "\(found ?? "nothing")")
    }

    @Test func `stopping the largest task instead of the growing one is noticed`() throws {
        // One task must rest while another writes, on a disk that results have not yet filled.
        func run(_ seed: UInt64, _ mutation: Mutation?) -> String? {
            var scenario = Self.scenario(seed, nodes: 1, tasks: 8, faults: [], seconds: 5)
            (scenario.hasSmallDisks, scenario.longTaskShare) = (true, 1)
            scenario.mutation = mutation
            return World.run(scenario).violation?.message
        }
        let seed = try #require(
            (1...200 as ClosedRange<UInt64>).first {
                run($0, .node(.stopsLargestTask))?.contains("although it no longer grows") == true
            })
        #expect(run(seed, nil) == nil)
    }

    private static let isThorough =
        ProcessInfo.processInfo.environment["MAGPIE_TEST_THOROUGH"] != nil

    @Test(arguments: 1...(isThorough ? 500 : 16))
    func `programs fill small disks under all faults`(seed: Int) {
        var scenario = Scenario(seed: UInt64(seed), nodeCount: 3, taskCount: 60)
        (scenario.hasSmallDisks, scenario.fileScale) = (true, 6)
        #expect(World.run(scenario).violation == nil)
    }

    @Test(arguments: 1...6 as ClosedRange<UInt64>)
    func `a power cut after outputs are stored loses none of them`(seed: UInt64) {
        var scenario = Self.scenario(seed, nodes: 3, tasks: 60, faults: [.reboot], seconds: 30)
        scenario.losesPowerWhileStoring = true
        #expect(World.run(scenario).violation == nil)
    }

    @Test func `programs that leave processes behind keep their results, and their marks`() {
        func run(_ seed: UInt64, _ mutation: NodeMutation?) -> Violation? {
            var scenario = Self.scenario(seed, nodes: 3, tasks: 60, faults: [.crash], seconds: 15)
            (scenario.hasLeftovers, scenario.drainChance, scenario.longTaskShare) = (true, 1, 0.5)
            scenario.mutation = mutation.map { .node($0) }
            return World.run(scenario).violation
        }
        let seed = (1...50 as ClosedRange<UInt64>).first { run($0, .ignoresExitBeforeStop) != nil }
        #expect(seed.map { run($0, nil) == nil } == true)
    }

    struct Exercise: Sendable, CustomTestStringConvertible {
        var testDescription: String
        var faults: [FaultKind] = []
        var seconds = 15
        /// The first seed to try; later seeds are tried if its run no longer reaches all of
        /// `paths`.
        var seed: UInt64 = 1
        var paths: Set<FileActivity>
        var adjust: @Sendable (inout Scenario) -> Void = { _ in }
    }

    private static let exercises = [
        Exercise(
            testDescription: "nodes are lost", faults: [.reboot, .partition, .freeze], seed: 7,
            paths: [
                .inputsAcknowledged, .treeFetched, .imageFetched, .fetchFailed, .outputsConfirmed,
                .outputsClosedBySuccessor, .treeLocated, .snapshotTaken, .storedLogRead,
                .treeAudited, .folderKept,
            ]),
        Exercise(
            testDescription: "trees are damaged", faults: [.damage], seed: 2, paths: [.inputsLost]),
        Exercise(
            testDescription: "nodes are upgraded", faults: [.upgrade],
            paths: [.outputsConfirmed]
        ) { $0.isRollingUpgrade = true },
        Exercise(testDescription: "the budget is small", seconds: 60, paths: [.treeEvicted]) {
            $0.isBudgetTight = true
        },
        Exercise(
            testDescription: "disks are small", faults: [.crash, .partition], seconds: 60,
            paths: [
                .resultReleased, .spareCopyDropped, .resultRemoved, .folderDiscarded,
                .folderRemoved, .snapshotEvicted, .writerStopped, .writerTrimmed,
            ]
        ) { $0.hasSmallDisks = true },
        Exercise(
            testDescription: "nobody fetches from schedules", seconds: 60, paths: [.resultOutdated]
        ) { ($0.hasSmallDisks, $0.hasTimedWork) = (true, true) },
        Exercise(
            testDescription: "nobody fetches in time", seconds: 60,
            paths: [.resultExpired, .folderExpired]
        ) {
            $0.retention = .seconds(15)
        },
        Exercise(
            testDescription: "tasks are collected", paths: [.taskCutFromHistory, .treeDropped]
        ) { $0.awaitsCleanup = true },
        Exercise(
            testDescription: "tasks bring software", faults: [.reboot, .partition, .damage],
            paths: [.softwareRun, .systemFileMissed, .dataAwaited]
        ) { $0.softwareChance = 1 },
        Exercise(
            testDescription: "one node has a volume", faults: [.reboot, .partition],
            paths: [.volumeAwaited, .tableAwaited]
        ) { ($0.hasBadMachines, $0.drainChance, $0.arrayShare) = (true, 1, 0.2) },
        Exercise(
            testDescription: "users put data sets", faults: [.partition], seconds: 30,
            paths: [.dataPut, .dataUsed, .dataDisplaced, .dataCopyDropped]
        ) { ($0.dataChance, $0.isBudgetTight) = (1, true) },
        Exercise(
            testDescription: "tasks have checkpoints",
            faults: [.crash, .reboot, .damage, .partition],
            paths: [
                .checkpointRecorded, .finalCheckpointKept, .checkpointInterrupted,
                .checkpointAfterRestart, .checkpointResumed, .checkpointUnconfirmed,
                .checkpointLost,
                .checkpointImported,
            ]
        ) { ($0.checkpointChance, $0.arrayShare) = (1, 0.35) },
        Exercise(
            testDescription: "ranks have checkpoints", faults: [.crash],
            paths: [.roundMerged, .finalRoundMerged, .roundRepeated]
        ) { ($0.checkpointChance, $0.rankChance) = (1, 1) },
    ]

    @Test(arguments: exercises)
    func `files take each path, and the promises hold`(row: Exercise) {
        var missing = row.paths
        for seed in row.seed..<row.seed + 50 where !missing.isEmpty {
            var scenario = Self.scenario(
                seed, nodes: 3, tasks: 60, faults: row.faults, seconds: row.seconds)
            row.adjust(&scenario)
            let report = World.run(scenario)
            #expect(report.violation == nil, "seed \(seed)")
            missing.subtract(report.counts.files.keys)
        }
        #expect(missing.isEmpty)
    }

    @Test func `every counted path has a run that takes it`() {
        #expect(Set(Self.exercises.flatMap(\.paths)) == Set(FileActivity.allCases))
    }
}

import Cluster
import Model
import SimulationHarness
import TestSupport
import Testing

/// Simulations of arrays and dependent tasks must reach every code path and catch every mutation.
@Suite(.slow) struct ArraySafetyTests {
    /// A small simulation whose seed reaches the case under test.
    struct Run: Sendable {
        /// The first seed to try; later seeds are tried if its run no longer reaches the case under
        /// test.
        var seed: UInt64 = 1
        var faults: [FaultKind] = []
        var tasks = 40
        var seconds = 15
        var retention = 3_600
        var isBudgetTight = false
        var hasLargeArray = false
        var hasHugeArray = false
        var hasRetries = false

        var scenarios: [Scenario] {
            (seed..<seed + 50).map { seed in
                var scenario = Scenario(seed: seed, nodeCount: 3, taskCount: tasks)
                scenario.faultKinds = faults
                scenario.isSwarm = false
                scenario.safetyPhase = .seconds(seconds)
                scenario.retention = .seconds(retention)
                scenario.arrayShare = 1
                scenario.hasLargeArray = hasLargeArray
                scenario.hasHugeArray = hasHugeArray
                scenario.hasRetries = hasRetries
                scenario.isBudgetTight = isBudgetTight
                scenario.isRollingUpgrade = false
                scenario.awaitsCleanup = false
                return scenario
            }
        }
    }

    struct Broken: Sendable, CustomTestStringConvertible {
        var mutation: Mutation
        var run = Run()
        var message: String
        var testDescription: String { mutation.name }
    }

    private static let broken = [
        Broken(mutation: .node(.ignoresDependencies), message: "has no committed close"),
        Broken(mutation: .node(.trustsReportedEnds), message: "no client canceled it"),
        Broken(
            mutation: .node(.takesUnknownParentAsCollected),
            run: Run(faults: [.reset, .delay, .reordering, .clog], tasks: 80),
            message: "no attempt failed with 125"),
        Broken(
            mutation: .node(.endsArrayOnFlag), run: Run(tasks: 10, hasHugeArray: true),
            message: "as canceled while a"),
        Broken(
            mutation: .node(.evictsNeededOutputs),
            run: Run(tasks: 60, seconds: 45, isBudgetTight: true),
            message: "outputs that a dependent is going to take"),
        Broken(mutation: .table(.collectsUnfoldedChunks), message: "another result of chunk"),
        Broken(
            mutation: .table(.collectsNeededParents), run: Run(retention: 2), message: "depends on"),
        Broken(
            mutation: .table(.keepsPartsOfCollectedArrays), run: Run(tasks: 20, retention: 2),
            message: "keeps the part"),
    ]

    @Test(arguments: broken)
    func `a broken rule about arrays or dependencies is noticed within fifty seeds`(row: Broken) {
        let isNoticed = row.run.scenarios.contains { scenario in
            var scenario = scenario
            scenario.mutation = row.mutation
            return World.run(scenario).violation?.message.contains(row.message) == true
        }
        #expect(isNoticed)
    }

    struct Exercise: Sendable, CustomTestStringConvertible {
        var testDescription: String
        var run = Run()
        var paths: Set<ArrayActivity>
    }

    private static let exercises = [
        Exercise(
            testDescription: "arrays end in every way",
            run: Run(seed: 7, tasks: 100, hasHugeArray: true),
            paths: [
                .arrayComplete, .arrayFailed, .arrayStoppedByFailures, .arrayCanceled,
                .hugeArrayCanceled, .chunkStarted, .chunkWithEntries, .chunkPartlyFailed,
                .chunkStopped, .parallelLimitReached, .collectedChunkRead, .canceledInBulk,
            ]),
        Exercise(
            testDescription: "dependents start", run: Run(tasks: 20),
            paths: [
                .startedAfterSuccess, .startedAfterAny, .startedAfterFailure, .startedAfterArray,
                .dependentChunkStarted, .taskOutputsImported, .arrayOutputsImported,
                .dependentCanceled,
            ]),
        Exercise(
            testDescription: "a retry gives the files of the array before it",
            run: Run(faults: [.crash, .loss], retention: 2, hasRetries: true),
            paths: [.retryOutputsImported]),
        Exercise(
            testDescription: "an array is large", run: Run(tasks: 1, hasLargeArray: true),
            paths: [.arrayWithSeveralPages]),
        Exercise(
            testDescription: "nodes are lost", run: Run(seed: 13, faults: [.reboot, .vanish]),
            paths: [.chunkRestarted, .chunkLost, .refusedForUnknownParent]),
        Exercise(
            testDescription: "an array that lost its parent fails, whichever node closes it",
            run: Run(
                seed: 540, faults: [.partition, .oneway, .crash], tasks: 60, seconds: 45,
                retention: 3, hasHugeArray: true),
            paths: [.arrayCollected, .dependentOrphaned]),
    ]

    @Test(arguments: exercises)
    func `arrays and dependents take each path, and the promises hold`(row: Exercise) {
        var missing = row.paths
        for scenario in row.run.scenarios where !missing.isEmpty {
            let report = World.run(scenario)
            #expect(report.violation == nil, "seed \(scenario.seed)")
            missing.subtract(report.counts.arrays.keys)
        }
        #expect(missing.isEmpty)
    }

    @Test func `a leader frees the entries of chunks whose rows it never had`() {
        let run = Run(seed: 10, faults: [.partition, .crash, .reset], tasks: 60)
        #expect(World.run(run.scenarios[0]).violation == nil)
    }

    @Test func `a container waits for a tree that was damaged while another one was fetched`() {
        #expect(World.run(Scenario(seed: 24, nodeCount: 5, taskCount: 200)).violation == nil)
    }

    @Test func `a canceled chunk may be closed by another node while its own stores too late`() {
        #expect(World.run(Scenario(seed: 1_817, nodeCount: 5, taskCount: 200)).violation == nil)
    }

    @Test func `a canceled chunk keeps its outputs when another node's close comes first`() {
        // As `simulate run --nodes 5 --tasks 200 --faults all --seed 710000365`.
        var scenario = Scenario(seed: 710_000_365, nodeCount: 5, taskCount: 200)
        (scenario.deviceChance, scenario.drainChance, scenario.hasTimedWork) = (0.3, 0.3, true)
        #expect(World.run(scenario).violation == nil)
    }

    @Test func `every counted path has a run that takes it`() {
        #expect(Set(Self.exercises.flatMap(\.paths)) == Set(ArrayActivity.allCases))
    }

    @Test func `the default scenario has arrays and dependents`() {
        var scenario = Scenario(seed: 1, nodeCount: 3, taskCount: 60)
        scenario.safetyPhase = .seconds(5)
        let report = World.run(scenario)
        #expect(report.arrayCount > 0 && report.dependentCount > 0)
    }

    /// A test case for an array of seven members in chunks of two, of which two chunks may run at
    /// once.
    ///
    /// `chunks` gives the chunks' outcomes, starting at chunk 0.
    struct Closed: Sendable {
        var chunks: [TaskOutcome.Kind?]
        var isSealed: Bool
        /// The ways in which the array may end without a cancel.
        var ends: [TaskOutcome.Kind] = []
        var failed = ""
    }

    @Test(arguments: [
        Closed(
            chunks: [.complete, .complete, .complete, .complete], isSealed: true, ends: [.complete]),
        Closed(
            chunks: [.complete, .failed, .complete, .lost], isSealed: true, ends: [.failed],
            failed: "4,7"),
        Closed(
            chunks: [.lost, .failed, .canceled], isSealed: false, ends: [.failed], failed: "1-2,4"),
        Closed(chunks: [.failed, .canceled, .canceled], isSealed: true, failed: "2"),
        Closed(chunks: [nil, .canceled, .canceled], isSealed: false),
    ])
    func `the ledger judges an array by the closes of its chunks`(row: Closed) {
        var spec = ArraySpec(indices: MemberIndices(1...7))
        (spec.chunkSize, spec.parallelMax, spec.failuresMax) = (2, 2, 3)
        var ledger = ArrayLedger(spec)
        var outputs = AttemptOutputs()
        outputs.failedMembers = MemberBitmap([1])
        for case (let number, let kind?) in row.chunks.enumerated() {
            ledger.closed(
                number, TaskOutcome(kind: kind, reason: OutcomeReason("", outputs: outputs)))
        }
        let ends = TaskOutcome.Kind.allCases.filter {
            ledger.objection(to: $0, isCancelDue: false) == nil
        }
        #expect(ends == row.ends)
        #expect(ledger.isSealed == row.isSealed)
        #expect(ledger.failedIndices.description == row.failed)
    }
}

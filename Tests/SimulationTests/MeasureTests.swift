import Model
import SimulationHarness
import TestSupport
import Testing

/// Checks a study's measures on small runs whose correct values are known.
@Suite struct MeasureTests {
    private static let second: Int64 = 1_000_000_000

    private static func resources(_ cores: Int, _ gibibytes: Int = 1) -> Resources {
        Resources(cpuMillis: UInt32(cores) * 1_000, memoryBytes: UInt64(gibibytes) << 30)
    }

    /// A study run on a one-core and a two-core node, with submissions from second 0 to 10.
    private static func run(_ tasks: [StudyRun.Task], _ spans: [StudyRun.Span]) -> StudyRun {
        var run = StudyRun(
            capacities: [resources(1), resources(2)], tasks: tasks, warmUpEnd: 0,
            lastSubmission: 10 * second)
        run.spans = spans
        for span in spans {
            run.tasks[span.task].started = run.tasks[span.task].started ?? span.from
            run.tasks[span.task].ended = span.to
        }
        return run
    }

    private static func task(
        _ job: Int, at submitted: Int64, lasting service: Int64, cores: Int = 1, user: Int = 0,
        gibibytes: Int = 1
    ) -> StudyRun.Task {
        StudyRun.Task(
            job: job, user: user, demand: resources(cores, gibibytes),
            submitted: submitted * second, service: service * second)
    }

    private static func span(
        _ node: Int, _ task: Int, _ from: Int64, _ to: Int64
    ) -> StudyRun.Span {
        StudyRun.Span(node: node, task: task, from: from * second, to: to * second)
    }

    private func near(_ found: Double?, _ expected: Double) -> Bool {
        abs((found ?? .nan) - expected) < 1e-9
    }

    @Test func `nodes are as busy as their cores were`() {
        // Node 0 is busy for 5 of 10 s. Node 1 uses one core for 4 s, then both for 4 s.
        let run = MeasureTests.run(
            [
                MeasureTests.task(0, at: 0, lasting: 5), MeasureTests.task(1, at: 0, lasting: 8),
                MeasureTests.task(2, at: 2, lasting: 8),
            ],
            [
                MeasureTests.span(0, 0, 0, 5), MeasureTests.span(1, 1, 0, 8),
                MeasureTests.span(1, 2, 4, 12),
            ])
        let result = run.result(FairnessStudy())
        #expect(result.busyShares == [0.5, 0.7])
        #expect(near(result[.jain], 1.2 * 1.2 / (2 * (0.25 + 0.49))))
        #expect(near(result[.gini], 0.2 / 2 / 1.2))
        #expect(near(result[.busyRatio], 1.4))
        #expect(near(result[.utilisation], (5 + 14) / 30.0))
        #expect(near(result[.makespan], 12))
        #expect(near(result.imbalance.first { $0.seconds == 3 }?.deviation, 0.25))
        #expect(near(result.imbalance.first { $0.seconds == 6 }?.deviation, 0.5))
    }

    @Test func `equal shares are fair, and a monopoly is not`() {
        #expect(near(Statistics.jain([0.3, 0.3, 0.3]), 1))
        #expect(near(Statistics.gini([0.3, 0.3, 0.3]), 0))
        #expect(near(Statistics.jain([0, 0, 0.9]), 1.0 / 3))
        #expect(near(Statistics.gini([0, 0, 0.9]), 2.0 / 3))
        #expect(near(Statistics.gini([1, 2, 3, 4]), 0.25))
        #expect(Statistics.gini([]) == 0 && Statistics.gini([0, 0]) == 0)
    }

    @Test func `waits end with the start, responses with a job's last task`() {
        var run = MeasureTests.run(
            [
                MeasureTests.task(0, at: 1, lasting: 4), MeasureTests.task(0, at: 1, lasting: 2),
                MeasureTests.task(1, at: 3, lasting: 0),
            ],
            [
                MeasureTests.span(1, 1, 1, 3), MeasureTests.span(0, 0, 3, 7),
                MeasureTests.span(0, 2, 7, 7),
            ])
        let result = run.result(FairnessStudy())
        #expect(result.waits == [2, 0, 4])
        #expect(near(result[.waitMean], 2))
        #expect(near(result[.waitP50], 2))
        #expect(near(result[.waitMax], 4))
        // A task of zero duration counts as one second.
        #expect(result.slowdowns == [1.5, 1, 4])
        #expect(result.responses == [6, 4])
        #expect(near(result[.responseMean], 5))
        // Tasks submitted before the end of the warm-up are not counted.
        run.warmUpEnd = 2 * MeasureTests.second
        let later = run.result(FairnessStudy())
        #expect(later.waits == [4] && later.responses == [4])
    }

    @Test func `a job that has not ended has no response`() {
        let run = MeasureTests.run(
            [MeasureTests.task(0, at: 1, lasting: 4), MeasureTests.task(0, at: 1, lasting: 2)],
            [MeasureTests.span(1, 1, 1, 3)])
        #expect(run.result(FairnessStudy()).responses.isEmpty)
    }

    @Test func `a task starves if it waits much longer than its fair wait`() {
        var run = MeasureTests.run(
            [MeasureTests.task(0, at: 0, lasting: 1), MeasureTests.task(1, at: 0, lasting: 1)],
            [MeasureTests.span(0, 0, 6, 7), MeasureTests.span(1, 1, 6, 7)])
        #expect(run.result(FairnessStudy()).measures[.starved] == nil)
        // Both tasks wait 6 s. Under a fair scheduler their response times would be 1 s and 2 s, so
        // they wait 6 and 3 times as long.
        run.fairWaits = [0, MeasureTests.second]
        var study = FairnessStudy()
        #expect(run.result(study)[.starved] == 0.5)
        study.starvationFactor = 6
        #expect(run.result(study)[.starved] == 0)
        study.starvationFactor = 2.9
        #expect(run.result(study)[.starved] == 1)
    }

    @Test func `a user's share is that of the scarcer resource, over the weight`() {
        var run = MeasureTests.run(
            [
                MeasureTests.task(0, at: 0, lasting: 10, gibibytes: 0),
                MeasureTests.task(1, at: 0, lasting: 5, cores: 1, user: 1, gibibytes: 1),
            ], [MeasureTests.span(1, 1, 0, 5), MeasureTests.span(0, 0, 0, 10)])
        run.users = [StudyUser("anna"), StudyUser("ben", weight: 2)]
        let result = run.result(FairnessStudy())
        // User anna uses 10 of 30 core-seconds; ben uses 5 of 30 core-seconds and 5 of 20
        // GiB-seconds.
        #expect(near(result.users[0].dominantShare, 1.0 / 3))
        #expect(near(result.users[1].dominantShare, 0.25))
        let shares = [1.0 / 3, 0.125]
        #expect(near(result[.userJain], Statistics.jain(shares)))
        #expect(near(result[.userSlowdownRatio], 1))
        run.users = [StudyUser("anna", weight: 4), StudyUser("ben", weight: 3)]
        #expect(near(run.result(FairnessStudy())[.userJain], 1))
    }

    @Test func `a backlogged user is compared with the fair share, a light one by the wait`() {
        // The cluster has three cores. The backlogged user asks for four, and the light user for
        // half a core on average.
        var run = MeasureTests.run(
            [
                MeasureTests.task(0, at: 0, lasting: 10, cores: 2, gibibytes: 0),
                MeasureTests.task(1, at: 0, lasting: 10, cores: 2, gibibytes: 0),
                MeasureTests.task(2, at: 1, lasting: 5, user: 1, gibibytes: 0),
            ],
            [
                MeasureTests.span(0, 2, 4, 9), MeasureTests.span(1, 0, 0, 10),
                MeasureTests.span(1, 1, 10, 20),
            ])
        run.users = [StudyUser("flood"), StudyUser("light")]
        run.centralShares = [0.5, 0.1]
        run.costs.claims = 9
        (run.windowCosts.claimRequests, run.windowCosts.claims) = (3, 4)
        run.windowCosts.denials = 2
        let measures = run.result(FairnessStudy()).measures
        // The backlogged user held 2 cores, which is 20 % below the fair share of 2.5.
        #expect(near(measures[.shareDeviation], 0.2))
        #expect(near(measures[.shareDeviationFromCentral], 1.0 / 3))
        #expect(near(measures[.lightWaitP95], 3))
        #expect(near(measures[.lockRequestsPerStart], 1.5))
    }

    @Test func `an interrupted task counts as a rerun, and a node's absence is not idleness`() {
        var run = MeasureTests.run(
            [MeasureTests.task(0, at: 0, lasting: 8), MeasureTests.task(1, at: 0, lasting: 10)],
            [
                MeasureTests.span(0, 0, 0, 4), MeasureTests.span(1, 1, 0, 10),
                MeasureTests.span(1, 0, 7, 15),
            ])
        run.absences = [
            StudyRun.Absence(node: 0, from: 4 * MeasureTests.second, to: .max)
        ]
        run.disturbance = 4 * MeasureTests.second...4 * MeasureTests.second
        let result = run.result(FairnessStudy())
        #expect(result[.reruns] == 1)
        #expect(near(result[.rerunDelayMean], 3))
        #expect(near(result[.rerunDelayMax], 3))
        #expect(result.busyShares == [1, 0.65])
        #expect(near(result.imbalance.first { $0.seconds == 6 }?.deviation, 0))
    }

    @Test func `convergence is reached when the imbalance stays as small as before`() {
        // One node is busy throughout, and the other is idle from second 20 to 26.
        var tasks: [StudyRun.Task] = []
        var spans: [StudyRun.Span] = []
        for (node, from, to) in [(0, 0, 20), (1, 0, 40), (1, 0, 20), (0, 26, 40)] {
            spans.append(MeasureTests.span(node, tasks.count, Int64(from), Int64(to)))
            tasks.append(MeasureTests.task(tasks.count, at: 0, lasting: 1))
        }
        var run = MeasureTests.run(tasks, spans)
        run.capacities = [MeasureTests.resources(1), MeasureTests.resources(1)]
        run.spans[2].to = run.spans[2].from
        run.lastSubmission = 40 * MeasureTests.second
        func convergence(from start: Int64, to end: Int64) -> Double? {
            run.disturbance = start * MeasureTests.second...end * MeasureTests.second
            return run.result(FairnessStudy()).measures[.convergence]
        }
        #expect(near(convergence(from: 20, to: 20), 6))
        // Convergence is the time from the disturbance's end until the cluster is back in its
        // earlier state.
        #expect(near(convergence(from: 20, to: 22), 4))
        #expect(near(convergence(from: 20, to: 30), 0))
        run.disturbance = 38 * MeasureTests.second...38 * MeasureTests.second
        #expect(run.result(FairnessStudy()).measures[.convergence] == nil)
    }

    @Test func `a very long run is sampled less often`() {
        var run = MeasureTests.run([], [])
        run.lastSubmission = Int64(StudyRun.sampleCountMax) * MeasureTests.second / 2
        #expect(run.result(FairnessStudy()).imbalance.count == StudyRun.sampleCountMax)
        run.lastSubmission *= 100
        #expect(run.result(FairnessStudy()).imbalance.count == StudyRun.sampleCountMax)
    }

    @Test func `costs are per task that counts`() {
        var run = MeasureTests.run(
            [MeasureTests.task(0, at: 0, lasting: 1), MeasureTests.task(1, at: 5, lasting: 1)],
            [MeasureTests.span(0, 0, 0, 1), MeasureTests.span(1, 1, 6, 7)])
        run.warmUpEnd = MeasureTests.second
        run.tasks[1].claimed = 5_250_000_000
        run.costs.claimRequests = 3
        run.costs.claims = 4
        run.costs.denials = 1
        run.costs.messages = 20
        run.costs.bytes = 5_000
        run.claimLatencies = [0.001, 0.003]
        let result = run.result(FairnessStudy())
        #expect(result[.lockRequests] == 3 && result[.claims] == 4)
        #expect(result[.claimsWasted] == 0.25)
        #expect(result[.messages] == 20 && result[.bytes] == 5_000)
        #expect(near(result[.claimLatencyMean], 0.002))
        #expect(near(result[.claimLatencyP95], 0.0029))
        #expect(near(result[.claimDelayP50], 0.25))
    }

    @Test func `several runs give a mean and a confidence interval`() throws {
        let run = MeasureTests.run([], [])
        let results = [9.0, 10, 11].map { value in
            var result = run.result(FairnessStudy())
            result.measures = [.makespan: value]
            return result
        }
        let estimates = FairnessResult.estimates(of: results)
        #expect(estimates.count == 1)
        let makespan = try #require(estimates[.makespan])
        #expect(makespan == Estimate(samples: [9, 10, 11], confidence: 0.95))
    }

    @Test func `every measure says what it is`() {
        let units: Set<String> = ["s", "share", "ratio", "bytes", "count"]
        for measure in Measure.allCases {
            #expect(units.contains(measure.unit) && !measure.meaning.isEmpty)
        }
        #expect(Measure.allCases.sorted() == Measure.allCases)
    }
}

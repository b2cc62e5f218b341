import Model
import SimulationHarness
import TestSupport
import Testing

/// The workloads and measures of studies with long jobs.
@Suite struct LongJobStudyTests {
    private static let second: Int64 = 1_000_000_000

    private func study(_ settings: [String: String]) throws -> FairnessStudy {
        var study = FairnessStudy()
        for (name, value) in settings { try study.set(name, to: value) }
        return study
    }

    @Test(.slow) func `users have run times of their own, and the load holds`() throws {
        let study = try study([
            "users": "long(cpus=2,mean=1h),short(share=9,mean=1min)", "service": "constant",
            "tasks": "20000", "nodes": "10", "load": "0.8",
        ])
        let workload = Workload(study)
        #expect(workload.tasks.allSatisfy { $0.service == [3_600, 60][$0.user] * Self.second })
        let work = workload.tasks.reduce(0.0) {
            $0 + Double($1.service) * Double($1.demand.cpuMillis) / 1_000
        }
        #expect(abs(work / Double(workload.lastSubmission) / 40 - 0.8) < 0.05)
    }

    @Test func `timeouts cover the slowest node, and change no other draw`() throws {
        var study = try study(["service": "constant", "mean": "100s", "speeds": "1,0.5"])
        let plain = Workload(study).tasks
        #expect(plain.allSatisfy { $0.timeout == nil })
        study.timeoutFactor = 3
        let tasks = Workload(study).tasks
        #expect(tasks.map(\.submitted) == plain.map(\.submitted))
        let seconds = tasks.map { ($0.timeout ?? 0) / Self.second }
        #expect(seconds.allSatisfy { (201...600).contains($0) })
        #expect(abs(seconds.reduce(0, +) / Int64(seconds.count) - 400) < 15)
    }

    @Test(
        arguments: [
            (["timeouts": "0.5"], "timeouts: use 0 for none"),
            (
                ["timeouts": "2", "fidelity": "stealing"],
                "fidelity stealing does not support timeouts"
            ),
            (
                ["users": "a(preemptible=yes)", "fidelity": "stealing"],
                "fidelity stealing does not"
            ),
            (["probe_scale": "2", "incidents": "loss"], "probe_scale would slow the recovery"),
        ] as [([String: String], String)])
    func `misleading settings are refused`(settings: [String: String], reason: String) throws {
        #expect(try #require(try study(settings).problem).description.hasPrefix(reason))
    }

    @Test(.slow) func `rarer probes save events, and leave the waits`() throws {
        var study = try study(["nodes": "3", "tasks": "12", "mean": "2min", "load": "0.3"])
        let real = World.study(study)
        study.probeScale = FairnessStudy.probeScaleMax
        let scaled = World.study(study)
        #expect(real.violation == nil && scaled.violation == nil)
        #expect(scaled.span.events * 3 < real.span.events)
        #expect(abs(scaled[.waitMean] - real[.waitMean]) < 0.5)
    }

    @Test func `the core preempts in a study, and the victim runs again`() throws {
        var study = try study([
            "nodes": "1", "users": "ana(preemptible=yes),ben(priority=1)", "warmup": "0",
            "probe_scale": "30",
        ])
        try study.load(trace: "0,4,1M,100,ana\n20,4,1M,10,ben\n200,1,1M,1,ben")
        let result = World.study(study)
        #expect(result.violation == nil)
        #expect(result.timeline.map(\.task) == [0, 1, 0, 2])
        #expect(result[.preemptions] == 1 && result.measures[.preemptionReversals] == 0)
        #expect((0.1...0.15).contains(result[.utilisationLost]))
    }

    /// One node of four cores, measured for 1,000 s.
    private func run(_ tasks: [(user: Int, cores: UInt32, from: Int64)]) -> StudyRun {
        var run = StudyRun(
            capacities: [Resources(cpuMillis: 4_000, memoryBytes: 1 << 30)],
            users: ["ana", "ben", "cy"].map { StudyUser($0) },
            tasks: tasks.enumerated().map { number, task in
                StudyRun.Task(
                    job: number, user: task.user,
                    demand: Resources(cpuMillis: task.cores * 1_000, memoryBytes: 0), submitted: 0,
                    service: 10 * Self.second)
            }, warmUpEnd: 0, lastSubmission: 1_000 * Self.second)
        for (number, task) in tasks.enumerated() {
            let (from, to) = (task.from * Self.second, (task.from + 10) * Self.second)
            (run.tasks[number].started, run.tasks[number].ended) = (from, to)
            run.spans.append(StudyRun.Span(node: 0, task: number, from: from, to: to))
        }
        return run
    }

    @Test(.slow) func `a task is large if it needs more than half of a node`() {
        let result = run([(0, 2, 5), (0, 3, 20), (0, 4, 40)]).result(FairnessStudy())
        #expect(result[.largeWaitMean] == 30 && result[.smallWaitP95] == 5)
        #expect((39...40).contains(result[.largeWaitP95]))
        #expect(result.measures[.preemptions] == nil)
        #expect(run([(0, 2, 5)]).result(FairnessStudy()).measures[.largeWaitP95] == nil)
    }

    @Test func `a preemption is a reversal if it answers the other user's within 15 minutes`() {
        var run = run([(0, 2, 500), (1, 2, 500), (2, 2, 600)])
        run.users[0].isPreemptible = true
        run.spans.append(StudyRun.Span(node: 0, task: 0, from: 0, to: 200 * Self.second))
        let stops: [(victim: Int, winner: Int, time: Int64)] = [
            (0, 1, 200), (0, 1, 300), (1, 2, 400), (1, 1, 410), (1, 1, 420), (1, 0, 1_200),
            (0, 1, 2_101),
        ]
        run.preemptions = stops.map {
            StudyRun.Preemption(victim: $0.victim, winner: $0.winner, time: $0.time * Self.second)
        }
        let result = run.result(FairnessStudy())
        #expect(result[.preemptions] == 7 && result[.preemptionReversals] == 1)
        #expect(abs(result[.utilisationLost] - 0.1) < 1e-9)
    }

    @Test func `new measures follow the columns that releases have written`() {
        #expect(Measure.allCases.firstIndex(of: .fetched) == 41)
    }
}

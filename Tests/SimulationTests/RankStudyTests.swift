import Model
import SimulationHarness
import Testing

/// The workloads and measures of studies with tasks on several nodes.
@Suite struct RankStudyTests {
    private static let second: Int64 = 1_000_000_000

    private func study(_ settings: [String: String]) throws -> FairnessStudy {
        var study = FairnessStudy(seed: 1, nodeCount: 2, taskCount: 20, load: 0.5)
        try study.set("users", to: "small,wide(nodes=2)")
        for (name, value) in settings { try study.set(name, to: value) }
        return study
    }

    private func span(_ task: Int, on node: Int, _ from: Int64, _ to: Int64) -> StudyRun.Span {
        StudyRun.Span(node: node, task: task, from: from * Self.second, to: to * Self.second)
    }

    /// Two nodes of four cores, measured from 100 s to 200 s; task 0 has two ranks of two cores.
    private func run(_ spans: [StudyRun.Span]) -> StudyRun {
        var run = StudyRun(
            capacities: Array(repeating: Resources(cpuMillis: 4_000, memoryBytes: 1), count: 2),
            tasks: [2, 1].enumerated().map { number, nodeCount in
                StudyRun.Task(
                    job: number, demand: Resources(cpuMillis: 2_000, memoryBytes: 0),
                    submitted: 100 * Self.second, service: 10 * Self.second, nodeCount: nodeCount)
            }, warmUpEnd: 100 * Self.second, lastSubmission: 200 * Self.second)
        run.spans = spans
        run.joinRanks()
        return run
    }

    @Test func `the load counts every rank`() throws {
        let study = try study(["tasks": "5000", "service": "constant"])
        #expect(study.users.map(\.text) == ["small", "wide(nodes=2)"])
        let workload = Workload(study)
        #expect(workload.tasks.allSatisfy { $0.nodeCount == $0.user + 1 })
        let work = workload.tasks.reduce(0.0) { $0 + Double($1.service) * Double($1.nodeCount) }
        #expect(abs(work / Double(workload.lastSubmission) / 8 - 0.5) < 0.03)
    }

    @Test(arguments: [
        ("fidelity", "stealing", "several nodes; use fidelity whole"),
        ("policy", "central", "several nodes; use centralEASY"),
        ("incidents", "loss", "several nodes; remove the incidents"),
        ("users", "a(nodes=2,preemptible=yes)", "cannot be preempted; remove preemptible"),
        ("users", "a(nodes=3)", "asks for 3 nodes, but fits on only 2; raise nodes or sizes"),
    ])
    func `what cannot run ranks is refused`(name: String, value: String, reason: String) throws {
        #expect(try #require(try study([name: value]).problem).description.hasSuffix(reason))
    }

    @Test func `a task waits for its last rank, and held room is not utilisation`() {
        var run = run([
            span(1, on: 1, 105, 125), span(0, on: 0, 139, 149), span(0, on: 1, 140, 150),
        ])
        (run.tasks[1].started, run.tasks[1].ended) = (105 * Self.second, 125 * Self.second)
        // Three spans in which a waiting rank holds resources unused. They overlap the measured
        // period by 10 s, 9 s and 1 s.
        run.holds = [span(0, on: 0, 90, 110), span(0, on: 0, 130, 139), span(0, on: 1, 139, 140)]
        run.abandonedCount = 1
        let result = run.result(FairnessStudy())
        #expect(result.violation == nil)
        #expect(result[.multiNodeWaitMean] == 40 && result[.multiNodeWaitP95] == 40)
        #expect(result[.smallWaitP95] == 5 && result[.gatheringsAbandoned] == 1)
        #expect(abs(result[.gatheringIdle] - 0.05) < 1e-9)
        #expect(abs(result[.utilisation] - 0.1) < 1e-9)
        #expect(result.measures[.reruns] == nil && result.measures[.largeWaitP95] == nil)
    }

    @Test(arguments: [[0], [0, 0], [0, 1, 1]])
    func `ranks that are missing, share a node or run twice are a violation`(nodes: [Int]) {
        #expect(run(nodes.map { span(0, on: $0, 100, 110) }).violation != nil)
    }

    @Test func `a hold ends with its start, its release or the next claim`() {
        var random = SeededGenerator(seed: 1)
        let ids = (0..<2).map { _ in TaskID(at: WallTime(milliseconds: 0), using: &random) }
        var log = GatheringLog()
        log.add(task: 7, ranks: ids)
        let sights: [(rank: Int, claim: UInt64?, time: Int64)] = [
            (0, 1, 10), (1, 2, 11), (0, 1, 12), (0, 3, 20), (1, nil, 21), (1, nil, 22),
        ]
        for (rank, claim, time) in sights {
            let token = claim.map { FencingToken(generation: 0, index: $0) }
            log.saw(ids[rank], on: rank, waitingUnder: token, at: time * Self.second)
        }
        log.began(ids[0], on: 0, at: 30 * Self.second)
        log.saw(ids[0], on: 0, waitingUnder: nil, at: 30 * Self.second)
        #expect(
            log.holds == [span(7, on: 0, 10, 20), span(7, on: 1, 11, 21), span(7, on: 0, 20, 30)])
        #expect(log.abandonedCount == 1)
    }

    @Test(arguments: ["proportional", "centralEASY"])
    func `no free node is held until the last one is free`(policy: String) throws {
        var study = try study([
            "nodes": "3", "users": "small,wide(nodes=3)", "warmup": "0", "policy": policy,
        ])
        try study.load(trace: "0,4,1M,20,small\n5,4,1M,10,wide\n50,1,1M,1,small")
        let result = World.study(study)
        #expect(result.violation == nil)
        #expect(result.timeline.map(\.task) == [0, 1, 1, 1, 2])
        #expect((15...15.5).contains(result[.multiNodeWaitMean]))
        #expect(result[.gatheringIdle] < 0.01)
        #expect(abs(result[.utilisation] * 3 - 1) < 0.001)
        #expect(result.measures[.gatheringsAbandoned] == 0)
    }
}

import Model
import SimulationHarness
import TestSupport
import Testing

/// The central queue with EASY backfill, against schedules that were worked out on paper.
@Suite struct BackfillQueueTests {
    struct Job {
        var at: Int64
        var cores: UInt32
        var runs: Int64
        var timeout: Int64?
        var user = 0
        var nodes = 1
    }

    /// The start time in seconds of each job, or of each of its ranks, on nodes with four cores.
    ///
    /// User 2 has a higher priority.
    private func starts(
        _ jobs: [Job], nodes: Int = 1, _ change: (inout BackfillQueue.Rules) -> Void = { _ in }
    ) -> [Int64] {
        let second: Int64 = 1_000_000_000
        var setting = QueueingSetting(workerCount: nodes, load: 0.5, seed: 1)
        setting.slotsPerWorker = 4
        setting.users = ["ana", "ben", "cy"].map { StudyUser($0) }
        setting.users[2].priority = 1
        let services = jobs.map { $0.runs * second }
        setting.plan = jobs.enumerated().map { number, job in
            var planned = PlannedJob(
                arrived: job.at * second,
                demand: Resources(cpuMillis: job.cores * 1_000, memoryBytes: 0),
                services: services[number...number], user: job.user)
            planned.timeout = job.timeout.map { $0 * second }
            planned.nodeCount = job.nodes
            return planned
        }
        var rules = BackfillQueue.Rules()
        change(&rules)
        var queue = BackfillQueue(rules)
        let system = QueueingSystem(setting)
        system.run(by: &queue) { _ in true }
        return system.spans.sorted { $0.task < $1.task }.map { $0.from / second }
    }

    @Test(arguments: [(98, 2), (99, 110)] as [(Int64, Int64)])
    func `a task passes only if its timeout ends by the reservation`(timeout: Int64, start: Int64) {
        // The last job runs for 5 s whatever its timeout, but the queue must decide by the timeout
        // alone.
        let jobs = [
            Job(at: 0, cores: 2, runs: 100, timeout: 100),
            Job(at: 1, cores: 4, runs: 10, timeout: 10),
            Job(at: 2, cores: 2, runs: 5, timeout: timeout),
        ]
        #expect(starts(jobs) == [0, 100, start])
    }

    @Test func `a reservation rests on timeouts, not on run times`() {
        let jobs = [
            Job(at: 0, cores: 2, runs: 20, timeout: 100),
            Job(at: 1, cores: 4, runs: 10, timeout: 10),
            Job(at: 2, cores: 2, runs: 50, timeout: 60),
        ]
        #expect(starts(jobs) == [0, 52, 2])
    }

    @Test(arguments: [100, nil] as [Int64?])
    func `room that the reserved task does not need is given away once`(timeout: Int64?) {
        let jobs = [
            Job(at: 0, cores: 2, runs: 100, timeout: timeout),
            Job(at: 1, cores: 3, runs: 10, timeout: 10), Job(at: 2, cores: 1, runs: 500),
            Job(at: 3, cores: 1, runs: 500),
        ]
        #expect(starts(jobs) == [0, 100, 2, 110])
    }

    @Test func `nothing backfills while a running task has no timeout`() {
        let jobs = [
            Job(at: 0, cores: 2, runs: 100), Job(at: 1, cores: 4, runs: 10, timeout: 10),
            Job(at: 2, cores: 1, runs: 1, timeout: 1),
        ]
        #expect(starts(jobs) == [0, 100, 110])
    }

    @Test(arguments: [(1, [0, 0, 100, 250, 4]), (2, [0, 0, 100, 200, 250])] as [(Int, [Int64])])
    func `the node that is free soonest is reserved, for as many tasks as the depth says`(
        depth: Int, expected: [Int64]
    ) {
        // At depth 1 only the third job has a reservation. The last job is then backfilled onto the
        // first node, so the fourth job must wait for the third to end.
        let jobs = [
            Job(at: 0, cores: 3, runs: 200, timeout: 200),
            Job(at: 0, cores: 3, runs: 100, timeout: 100),
            Job(at: 2, cores: 4, runs: 150, timeout: 150),
            Job(at: 3, cores: 4, runs: 150, timeout: 150),
            Job(at: 4, cores: 1, runs: 900, timeout: 900),
        ]
        #expect(starts(jobs, nodes: 2) { $0.depth = depth } == expected)
    }

    @Test(
        arguments: [(false, [0, 0, 30, 40, 20]), (true, [0, 0, 40, 30, 20])] as [(Bool, [Int64])])
    func `priority comes first, then age or the smaller share`(byShare: Bool, expected: [Int64]) {
        let jobs = [
            Job(at: 0, cores: 2, runs: 100), Job(at: 0, cores: 2, runs: 20),
            Job(at: 1, cores: 2, runs: 10), Job(at: 2, cores: 2, runs: 10, user: 1),
            Job(at: 3, cores: 2, runs: 10, user: 2),
        ]
        #expect(starts(jobs) { $0.isByShare = byShare } == expected)
    }

    @Test(arguments: [(false, 50), (true, 2)] as [(Bool, Int64)])
    func `packing leaves a whole node free`(packs: Bool, start: Int64) {
        let jobs = [
            Job(at: 0, cores: 1, runs: 50), Job(at: 1, cores: 1, runs: 50),
            Job(at: 2, cores: 4, runs: 5),
        ]
        #expect(starts(jobs, nodes: 2) { $0.packs = packs } == [0, 1, start])
    }

    @Test func `ranks start together on different nodes, although one has room for both`() {
        let jobs = [Job(at: 0, cores: 4, runs: 50), Job(at: 1, cores: 1, runs: 10, nodes: 2)]
        #expect(starts(jobs, nodes: 2) == [0, 50, 50])
    }

    @Test(arguments: [(100, 98, 2), (100, 99, 110), (nil, 5, 110)] as [(Int64?, Int64, Int64)])
    func `a free node is backfilled until the last rank is promised room`(
        promise: Int64?, timeout: Int64, start: Int64
    ) {
        let jobs = [
            Job(at: 0, cores: 4, runs: 100, timeout: promise),
            Job(at: 1, cores: 4, runs: 10, timeout: 10, nodes: 2),
            Job(at: 2, cores: 1, runs: 5, timeout: timeout),
        ]
        #expect(starts(jobs, nodes: 2) == [0, 100, 100, start])
    }

    @Test func `spare room is what a node has when all ranks can start`() {
        let jobs = [
            Job(at: 0, cores: 4, runs: 100, timeout: 100),
            Job(at: 0, cores: 2, runs: 50, timeout: 50),
            Job(at: 1, cores: 2, runs: 10, timeout: 10, nodes: 2),
            Job(at: 2, cores: 2, runs: 500), Job(at: 3, cores: 2, runs: 500),
        ]
        #expect(starts(jobs, nodes: 2) == [0, 0, 100, 100, 2, 100])
    }

    @Test func `a free node that the ranks will not need is not reserved`() {
        let jobs = [
            Job(at: 0, cores: 4, runs: 100, timeout: 100, nodes: 2),
            Job(at: 1, cores: 4, runs: 10, timeout: 10, nodes: 2), Job(at: 2, cores: 4, runs: 500),
        ]
        #expect(starts(jobs, nodes: 3) == [0, 0, 100, 100, 2])
    }

    @Test func `nothing slips in between ranks that end together`() {
        let jobs = [
            Job(at: 0, cores: 4, runs: 20, timeout: 100, nodes: 2),
            Job(at: 1, cores: 4, runs: 10, timeout: 10, nodes: 2),
            Job(at: 2, cores: 1, runs: 5, timeout: 5),
        ]
        #expect(starts(jobs, nodes: 2) == [0, 0, 20, 20, 30])
    }

    @Test(.slow, arguments: [BackfillQueue.lookAheadMax - 1, BackfillQueue.lookAheadMax])
    func `a pass has a bounded look-ahead`(waiting: Int) {
        let jobs =
            [Job(at: 0, cores: 3, runs: 100, timeout: 100)]
            + Array(repeating: Job(at: 1, cores: 4, runs: 1, timeout: 1), count: waiting)
            + [Job(at: 2, cores: 1, runs: 1, timeout: 1)]
        #expect((starts(jobs).last == 2) == (waiting < BackfillQueue.lookAheadMax))
    }
}

import Model
import Testing

@testable import Administration
@testable import Cluster
@testable import ClusterHarness
@testable import Content
@testable import Execution
@testable import Messaging
@testable import Reports
@testable import Scheduling
@testable import Table

@Suite struct RankGatheringTests {
    private let task = FileCluster.task(1)

    @Test func `small ranks go to different nodes, with one roster and one claim each`() throws {
        let cluster = try FileCluster.forRanks(5)
        var spec = FileCluster.ranked(4)
        (spec.resources.cpuMillis, spec.environment) = (100, ["A=b"])
        cluster.submit(1, spec)
        let ranks = try cluster.ranks(4, of: 1)
        #expect(Set(ranks.map(\.node)).count == 4)
        for (number, rank) in ranks.enumerated() {
            let created = try #require(cluster.createdSpec(of: rank.id.task))
            #expect(created.ranks?.number == number && created.environment == ["A=b"])
            #expect(created.ranks?.roster?.entries.map(\.token) == ranks.map(\.id.token))
            #expect(created.options.network == .host)
            #expect(try cluster.status(rank.id.task, at: 0).attempts.count == 1)
        }
        #expect(try cluster.node(0) { $0.taskCounts.values.reduce(0, +) } == 1)
    }

    @Test func `a task holds no node while too few could fit, and says so`() throws {
        let cluster = try FileCluster.forRanks(2)
        cluster.submit(1, FileCluster.ranked(3))
        let wait = try cluster.node(0) { $0.waits(at: nil).obstacleEverywhere(to: task) }
        #expect(wait?.reason == "the task needs 3 nodes, and only 2 can run it")
        cluster.pass(5)
        #expect(try cluster.status(task, at: 0).attempts.isEmpty)
        try cluster.add()
        _ = try cluster.ranks(3, of: 1)
    }

    @Test func `a task does not wait for room that a service holds`() throws {
        let cluster = try FileCluster.forRanks(2)
        var service = FileCluster.plain(on: 1)
        service.restart = .always
        let running = try cluster.launch(service, as: FileCluster.task(2))
        cluster.submit(1, FileCluster.ranked(2))
        cluster.pass(5)
        #expect(try cluster.status(task, at: 0).attempts.isEmpty)
        #expect(try cluster.wait(of: task, at: 0)?.reason.contains("--restart always") == true)
        _ = cluster.reply(1, .cancel(FileCluster.task(2)))
        cluster.end(running)
        _ = try cluster.ranks(2, of: 1)
    }

    @Test func `a rank does not take room that is already kept for a higher priority`() throws {
        let cluster = try FileCluster.forRanks(2)
        let blocker = try cluster.block(1, with: 2, cpuMillis: 500)
        var (large, small) = (FileCluster.plain(on: 1), FileCluster.ranked(2))
        (large.priority, large.resources.cpuMillis, small.resources.cpuMillis) = (1, 1_000, 100)
        cluster.submit(3, large)
        cluster.submit(4, FileCluster.plain(on: 1))
        cluster.pass(3)
        cluster.submit(1, small)
        cluster.pass(3)
        #expect(cluster.state(1) == .queued)
        cluster.end(blocker)
        try cluster.finish(FileCluster.task(3))
        _ = try cluster.ranks(2, of: 1)
    }

    @Test func `a rank preempts a task of a lower priority`() throws {
        let cluster = try FileCluster.forRanks(2)
        var low = FileCluster.plain(on: 1)
        (low.priority, low.isPreemptible) = (-1, true)
        let victim = try cluster.launch(low, as: FileCluster.task(2))
        cluster.submit(1, FileCluster.ranked(2))
        cluster.pass(50) { cluster.wasStopped(victim) }
        #expect(cluster[1].wasTold(victim.id, .noteEnd(.preempted(for: task))))
        cluster.end(victim)
        _ = try cluster.ranks(2, of: 1)
    }

    @Test(arguments: [nil, NodeMutation.neverGivesWay])
    func `of two tasks that hold a node each, the later gives way and uses no attempt`(
        mutation: NodeMutation?
    ) throws {
        let cluster = try FileCluster.forRanks(2, mutation: mutation)
        var spec = FileCluster.ranked(2)
        spec.restart = .never
        cluster.loses = { $2.hasPrefix("table") }
        cluster.submit(1, spec, at: 0)
        spec.priority = 1
        cluster.submit(2, spec, at: 1)
        cluster.pass(2)
        try #require(cluster.state(1, at: 0) == .claimed && cluster.state(2, at: 1) == .claimed)
        cluster.loses = nil
        cluster.pass(10)
        guard mutation == nil else { return #expect(cluster.starts.isEmpty) }
        for rank in try cluster.ranks(2, of: 2).reversed() { cluster.end(rank) }
        _ = try cluster.ranks(2, of: 1)
        #expect(try cluster.status(task, at: 0).attempt == 1)
    }

    @Test func `a claim goes back after seconds if a node that seems free does not follow`() throws
    {
        let cluster = try FileCluster.forRanks(2)
        cluster.loses = { $2.hasPrefix("table") }
        cluster.submit(1, FileCluster.ranked(2))
        cluster.pass(40) { (try? cluster.status(task, at: 0))?.attempts.count == 3 }
        let status = try cluster.status(task, at: 0)
        let times = status.attempts.compactMap { row in
            row.claimed.flatMap { start in row.ended.map { Int(($0 - start).seconds) } }
        }
        try #require(times.count == 2)
        #expect(times[0] < 10 && times[1] / 2 == times[0] && status.attempt == 1)
        cluster.loses = nil
        _ = try cluster.ranks(2, of: 1)
    }

    @Test func `a ready rank is not withdrawn by a drain`() throws {
        let cluster = try FileCluster.forRanks(2)
        cluster.loses = { [unowned cluster] _, _, packet in
            packet.hasPrefix("table")
                && cluster.createdSpec(of: RankNames(task: task).id(of: 1)) != nil
        }
        cluster.submit(1, FileCluster.ranked(2))
        cluster.pass(2)
        let holder = try #require(
            try [0, 1].first { try cluster.status(task, at: $0).ranks[1].state == .ready })
        _ = cluster.reply(holder, .drain(try cluster.node(holder) { $0.id }, .start()))
        try #require(cluster.starts.isEmpty)
        cluster.loses = nil
        #expect(try cluster.ranks(2, of: 1)[1].node == holder)
    }

    @Test func `limits are checked once, for all ranks`() throws {
        let cluster = try FileCluster.forRanks(4)
        _ = cluster.reply(0, .changeLimits(LimitChange(submitter: nil, [.cpus: .atMost(3_000)])))
        cluster.pass(1)
        cluster.submit(1, FileCluster.ranked(4))
        cluster.submit(2, FileCluster.ranked(2))
        let ranks = try cluster.ranks(2, of: 2)
        cluster.submit(3, FileCluster.ranked(2))
        cluster.pass(5)
        #expect(try cluster.wait(of: task, at: 0)?.kind == .userLimitTooLow)
        #expect(try cluster.wait(of: FileCluster.task(3), at: 0)?.kind == .userLimit)
        for rank in ranks.reversed() { cluster.end(rank) }
        _ = try cluster.ranks(2, of: 3)
    }

    @Test func `what can't work on several nodes is refused by name`() throws {
        let cluster = try FileCluster.forRanks(1)
        let changes: [(String, (inout TaskSpec) -> Void)] = [
            ("--preemptible", { $0.isPreemptible = true }),
            ("--on-partition", { $0.onPartition = .wait }),
            ("an array", { $0.array = ArraySpec(indices: MemberIndices(1...2)) }),
            ("--network", { $0.options.network = .outbound }),
            ("--hostname", { $0.options.hostname = "box" }),
            ("between 1 and 1024", { $0.ranks?.count = 1_025 }),
        ]
        for (text, change) in changes {
            var spec = FileCluster.ranked(2)
            change(&spec)
            #expect(cluster.submit(1, spec)?.refusal?.message.contains(text) == true, "\(text)")
        }
        #expect(cluster.submit(1, FileCluster.ranked(1_024))?.copies == 1)
    }

    @Test func `the largest roster fits its bound, and rosters have a total order`() throws {
        var large = Roster(token: FencingToken(generation: 1, index: 1))
        let entry = Roster.Entry(
            token: FencingToken(generation: .max, index: .max), node: .none,
            name: String(repeating: "n", count: 99),
            address: PeerAddress(ip: Array(repeating: 1, count: 16), port: .max))
        (large.stage, large.entries) = (
            .placed, Array(repeating: entry, count: RankSpec.counts.upperBound)
        )
        #expect(
            try Roster(decoding: large.encoded) == large
                && large.encoded.count <= Roster.sizeBytesMax)
        var twin = large
        twin.port = 1
        let rising = [
            Roster(token: large.token), large, twin,
            Roster(token: FencingToken(generation: 1, index: 2)),
        ]
        for (i, one) in rising.enumerated() {
            for (j, other) in rising.enumerated() { #expect(one.supersedes(other) == (i > j)) }
        }
    }
}

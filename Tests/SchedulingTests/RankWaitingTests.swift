import Model
import Testing

@testable import Cluster
@testable import ClusterHarness
@testable import Execution
@testable import Messaging
@testable import Scheduling
@testable import Table

/// How free nodes are used while a multi-node task waits.
@Suite struct RankWaitingTests {
    private let task = FileCluster.task(1)

    /// A task that fills a node.
    private func whole(on node: Int? = nil, timeout: Int? = nil) -> TaskSpec {
        var spec = FileCluster.plain(on: node)
        (spec.resources.cpuMillis, spec.timeout) = (1_000, timeout.map { .seconds($0) })
        return spec
    }

    private func preemptible(on node: Int, grace: Int = 3_600) -> TaskSpec {
        var spec = whole(on: node)
        (spec.priority, spec.isPreemptible, spec.grace) = (-1, true, .seconds(grace))
        return spec
    }

    /// A cluster in which task 2 fills node 1, and task 1 waits because it needs both nodes.
    private func waiting(timeout: Int?) throws -> (FileCluster, blocker: FileCluster.Attempt) {
        let cluster = try FileCluster.forRanks(2)
        let blocker = try cluster.launch(whole(on: 1, timeout: timeout), as: FileCluster.task(2))
        cluster.submit(1, FileCluster.ranked(2))
        cluster.pass(1)
        return (cluster, blocker)
    }

    @Test(arguments: [72 * 3_600, nil])
    func `a short task runs at once, and one that might delay the start does not`(timeout: Int?)
        throws
    {
        let (cluster, blocker) = try waiting(timeout: timeout)
        cluster.submit(3, whole())
        cluster.submit(4, whole(timeout: 73 * 3_600))
        cluster.submit(5, whole(timeout: 10))
        cluster.pass(1)
        #expect(cluster.hasStarted(5))
        try cluster.finish(FileCluster.task(5))
        cluster.pass(3)
        #expect(try cluster.status(task, at: 0).attempts.isEmpty)
        #expect(
            try cluster.wait(of: FileCluster.task(3), at: 1)?.reason.contains("\(task)") == true)
        cluster.end(blocker)
        _ = try cluster.ranks(2, of: 1)
        #expect(!cluster.hasStarted(3) && !cluster.hasStarted(4))
    }

    @Test(arguments: [(72 * 3_600, "71h", 71 * 3_600), (nil, "9m", 540)])
    func `a task that is held back learns which timeout would let it run`(
        blocking: Int?, advice: String, seconds: Int
    ) throws {
        let (cluster, _) = try waiting(timeout: blocking)
        cluster.submit(3, whole())
        cluster.pass(1)
        let remedy = try #require(try cluster.wait(of: FileCluster.task(3), at: 1)?.remedy)
        #expect(remedy.contains("--timeout of up to \(advice),"))
        cluster.submit(4, whole(timeout: seconds))
        cluster.pass(1)
        #expect(cluster.hasStarted(4) && !cluster.hasStarted(3))
    }

    @Test func `a higher priority overtakes a waiting multi-node task`() throws {
        let (cluster, _) = try waiting(timeout: nil)
        var urgent = whole()
        urgent.priority = 1
        cluster.submit(3, urgent)
        cluster.pass(1)
        #expect(cluster.hasStarted(3))
    }

    @Test func `submitters who waited before have one turn each, and later ones have none`() throws
    {
        let cluster = try FileCluster.forRanks(2)
        let blockers = try [0, 1].map { try cluster.block($0, with: UInt64(2 + $0)) }
        func submit(_ numbers: ClosedRange<UInt64>, by name: String) {
            var spec = whole()
            spec.submitter = name
            for number in numbers { cluster.submit(number, spec) }
            cluster.pass(1)
        }
        submit(10...12, by: "ann")
        submit(20...22, by: "bob")
        cluster.submit(1, FileCluster.ranked(2))
        cluster.pass(1)
        submit(30...32, by: "eve")
        for _ in 0..<3 {
            cluster.end(try #require(cluster.starts.last { $0.node == 0 }))
            cluster.pass(2)
        }
        #expect((10...32).filter(cluster.hasStarted).map { $0 / 10 } == [1, 2])
        cluster.end(blockers[1])
        _ = try cluster.ranks(2, of: 1)
    }

    @Test func `a submitter who runs on several nodes keeps no room against a small share`() throws
    {
        let cluster = try FileCluster.forRanks(3)
        cluster.submit(2, FileCluster.ranked(2))
        _ = try cluster.ranks(2, of: 2)
        cluster.submit(1, FileCluster.ranked(2))
        cluster.pass(1)
        var light = whole()
        light.submitter = "ann"
        cluster.submit(3, light)
        cluster.pass(2)
        #expect(cluster.hasStarted(3))
    }

    @Test func `a preemptible task uses the room until the last node is free`() throws {
        let (cluster, blocker) = try waiting(timeout: nil)
        cluster.submit(4, preemptible(on: 0, grace: 3_600))
        cluster.pass(2)
        #expect(!cluster.hasStarted(4))
        let victim = try cluster.launch(preemptible(on: 0, grace: 60), as: FileCluster.task(3))
        cluster.pass(15)
        #expect(!cluster.wasStopped(victim))
        cluster.end(blocker)
        cluster.pass(5) { cluster.wasStopped(victim) }
        #expect(cluster.wasStopped(victim))
        cluster.end(victim)
        _ = try cluster.ranks(2, of: 1)
    }

    @Test(arguments: [nil, NodeMutation.preemptsBeforeRoster])
    func `nothing is stopped where nodes disagree about the room`(mutation: NodeMutation?) throws {
        let cluster = try FileCluster.forRanks(2, mutation: mutation)
        let victim = try cluster.launch(preemptible(on: 0), as: FileCluster.task(3))
        cluster.loses = { $2.hasPrefix("table") }
        cluster.submit(2, whole(on: 1), at: 1)
        cluster.submit(1, FileCluster.ranked(2))
        cluster.pass(10)
        let claims = try cluster.status(task, at: 0).attempts
        try #require(cluster.hasStarted(2) && !claims.isEmpty)
        #expect(cluster.wasStopped(victim) == (mutation != nil))
        cluster.loses = nil
        cluster.pass(10)
        #expect(mutation != nil || cluster.state(1) == .queued && !cluster.wasStopped(victim))
    }

    @Test func `every node names the latest start, or the tasks without a timeout`() throws {
        let (timed, untimed) = (try waiting(timeout: 3_600).0, try waiting(timeout: nil).0)
        let blocker = try timed.status(FileCluster.task(2), at: 0)
        let end =
            try #require(blocker.attempts.last?.started) + .seconds(3_600) + blocker.spec.grace
        for node in 0..<2 {
            let wait = try #require(try timed.wait(of: task, at: node))
            #expect(wait.reason.hasPrefix("the task has room on 1 of 2 nodes; node1 is free by "))
            #expect(wait.latestStart == end)
            let unknown = try #require(try untimed.wait(of: task, at: node))
            #expect(unknown.reason.contains("task \(FileCluster.task(2)) has no timeout"))
            #expect(unknown.latestStart == nil)
        }
    }

    @Test func `a stream of short tasks does not move the start`() throws {
        let (cluster, blocker) = try waiting(timeout: 35)
        let promise = try #require(try cluster.wait(of: task, at: 0)?.latestStart)
        for number in 3...8 as ClosedRange<UInt64> { cluster.submit(number, whole(timeout: 10)) }
        for _ in 0..<2 {
            cluster.pass(9)
            #expect(try cluster.wait(of: task, at: 0)?.latestStart == promise)
            cluster.end(try #require(cluster.starts.last { $0.node == 0 }))
        }
        cluster.pass(3)
        #expect((3...8).count(where: cluster.hasStarted) == 2)
        cluster.end(blocker)
        _ = try cluster.ranks(2, of: 1)
    }

    @Test func `two waiting tasks do not keep half of the cluster each`() throws {
        let cluster = try FileCluster.forRanks(4)
        let blockers = try [2, 3].map { try cluster.block($0, with: UInt64($0)) }
        cluster.submit(1, FileCluster.ranked(3), at: 0)
        cluster.submit(4, FileCluster.ranked(3), at: 1)
        cluster.pass(2)
        let kept = try (0..<4).compactMap {
            try cluster.node($0) { $0.dispatcher.scheduler.keptRoom?.task }
        }
        #expect(kept == [task, task, task])
        #expect(
            try cluster.wait(of: FileCluster.task(4), at: 2)?.reason.contains("\(task) comes first")
                == true)
        cluster.end(blockers[0])
        for rank in try cluster.ranks(3, of: 1).reversed() { cluster.end(rank) }
        _ = try cluster.ranks(3, of: 4)
    }

    @Test func `a short task on several nodes uses kept room too`() throws {
        let cluster = try FileCluster.forRanks(3)
        _ = try cluster.launch(whole(on: 2, timeout: 3_600), as: FileCluster.task(2))
        var short = FileCluster.ranked(2)
        short.timeout = .seconds(60)
        cluster.submit(1, FileCluster.ranked(3))
        cluster.submit(3, FileCluster.ranked(2))
        cluster.submit(4, short)
        _ = try cluster.ranks(2, of: 4)
        #expect(cluster.state(3) == .queued)
    }

    @Test func `a backfilled task whose inputs are late gives the room back`() throws {
        let (cluster, _) = try waiting(timeout: 145)
        var slow = whole(timeout: 10)
        slow.files = TaskFiles(inputs: FileCluster.tree(1))
        cluster[0].stallsFetches = true
        cluster.put(FileCluster.tree(1), on: 1)
        cluster.submit(3, slow, at: 1)
        cluster.pass(128)
        let status = try cluster.status(FileCluster.task(3), at: 0)
        #expect(status.attempts.map(\.reason) == [AttemptReason.lateForBackfill])
        #expect(status.state == .queued)
    }

    @Test(arguments: [1, 2])
    func `a task that waits for its victim moves to a node that has become free`(count: Int) throws
    {
        let cluster = try FileCluster.forRanks(count + 1)
        let victim = try cluster.launch(preemptible(on: 0), as: FileCluster.task(3))
        let blocker = try cluster.block(1, with: 2)
        cluster.submit(1, count == 1 ? whole() : FileCluster.ranked(count))
        cluster.pass(50) { cluster.wasStopped(victim) }
        try #require(cluster.wasStopped(victim))
        cluster.end(blocker)
        if count > 1 {
            // Rank 0 already has a container, which must exit first.
            let zero = (node: 2, id: try #require(cluster[2].commands.first).id)
            cluster.pass(10) { cluster[2].commands.count > 1 }
            cluster.end(zero, code: 137)
        }
        #expect(try cluster.ranks(count, of: 1).map(\.node).sorted() == Array(1...count))
        #expect(try cluster.status(task, at: 0).attempt == 1)
    }
}

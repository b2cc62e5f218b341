import Model
import Testing

@testable import Administration
@testable import Cluster
@testable import ClusterHarness
@testable import Execution
@testable import Messaging
@testable import Reports

/// How long the cluster waits for a paused attempt, and what ends that wait.
@Suite struct PatienceTests {
    private static let first = FileCluster.task(1)
    /// How much longer than its patience a task may take to move to another node.
    ///
    /// This covers the expiry of a 5 s lease, an election and the steal delay.
    private static let slack: Duration = .seconds(10)

    private func expectMove(of attempt: FileCluster.Attempt, in cluster: FileCluster, after: Int) {
        cluster.cut(attempt.node)
        let time = cluster.timeToMove(attempt, atMost: after + 30) ?? .seconds(1_000)
        #expect(time >= .seconds(after) && time <= .seconds(after) + Self.slack)
    }

    @Test(arguments: [nil, NodeMutation.hasNoPatience])
    func `a node that is cut off for a minute keeps its long task`(mutation: NodeMutation?) throws {
        let cluster = try FileCluster(3, mutation: mutation, isReadable: true)
        let attempt = try cluster.work(FileCluster.pausing(), for: 100)
        cluster.cut(attempt.node)
        cluster.pass(60)
        cluster.mend()
        #expect(cluster.goesOn(attempt) == (mutation == nil))
    }

    @Test(arguments: [(1, nil, 1), (40, nil, 40), (40, 15, 15), (40, 0, 0)])
    func `the patience is the work at stake, up to its limit`(work: Int, limit: Int?, wait: Int)
        throws
    {
        let cluster = try FileCluster(3, isReadable: true)
        let spec = FileCluster.pausing(patience: limit.map { .seconds($0) })
        expectMove(of: try cluster.work(spec, for: work), in: cluster, after: wait)
    }

    /// Runs one task on each of three nodes, and cuts off the first task's node for longer than the
    /// task's patience.
    private func outlastPatience(in cluster: FileCluster) throws -> [FileCluster.Attempt] {
        var spec = FileCluster.pausing(patience: .seconds(5))
        spec.resources = Resources(cpuMillis: 1_000, memoryBytes: 1 << 20)
        let attempts = try (1...3).map { try cluster.work(spec, as: $0, for: 2) }
        cluster.cut(attempts[0].node)
        cluster.pass(40)
        return attempts
    }

    @Test(arguments: [nil, NodeMutation.dropsInVain])
    func `an attempt goes on if no other node had room for its task`(mutation: NodeMutation?) throws
    {
        let cluster = try FileCluster(3, mutation: mutation, isReadable: true)
        let attempts = try outlastPatience(in: cluster)
        cluster.mend()
        #expect(cluster.goesOn(attempts[0]) == (mutation == nil))
    }

    @Test(arguments: [false, true])
    func `room ends a paused attempt, even if another task takes the room`(isTaken: Bool) throws {
        let cluster = try FileCluster(3, isReadable: true)
        let attempts = try outlastPatience(in: cluster)
        let other = attempts[1].node
        var next = FileCluster.spec(on: other)
        next.resources = Resources(cpuMillis: 1_000, memoryBytes: 1 << 20)
        if isTaken { cluster.submit(4, next, at: other) }
        cluster.pass(3)
        #expect(try cluster.wait(of: Self.first, at: other)?.kind == .paused)
        try cluster.finish(attempts[1].id.task)
        cluster.pass(10)
        #expect(try cluster.status(Self.first, at: other).attempts.first?.phase == .lost)
    }

    @Test func `a checkpoint shortens the patience`() throws {
        let cluster = try FileCluster(3, isReadable: true)
        var spec = FileCluster.checkpointing()
        spec.onPartition = .pause
        let attempt = try cluster.work(spec, for: 60)
        try cluster.answer(attempt, .unchanged)
        try cluster.answer(attempt, .stored(FileCluster.tree(1)))
        cluster.pass(10)
        expectMove(of: attempt, in: cluster, after: 10)
    }

    @Test func `a last attempt has the whole patience, and status says when that ends`() throws {
        let cluster = try FileCluster(3, isReadable: true)
        var spec = FileCluster.pausing(patience: .seconds(40))
        spec.restart = .never
        let attempt = try cluster.work(spec, for: 1)
        let other = cluster.neighbour(of: attempt)
        cluster.cut(attempt.node)
        cluster.pass(20)
        let pause = try #require(try cluster.status(Self.first, at: other).pause)
        let until = try #require(pause.until)
        #expect(!pause.startsOver && until - pause.since >= .seconds(40))
        let wait = try cluster.wait(of: Self.first, at: other)
        #expect(wait?.kind == .paused)
        #expect(wait?.remedy?.contains("client nodes forget node\(attempt.node)") == true)
        cluster.pass(60) { cluster.state(1, at: other) == .lost }
        #expect((.zero ... .seconds(2)).contains(cluster.wallTime(of: other) - until))
    }

    @Test func `a task that no other member could run waits until it is canceled`() throws {
        let cluster = try FileCluster(3, isReadable: true)
        _ = try cluster.work(FileCluster.pausing(on: 2, patience: .seconds(1)), for: 1)
        cluster.cut(2)
        cluster.pass(60)
        #expect(cluster.state(1) == .running)
        _ = cluster.ask(0, .cancel(Self.first))
        cluster.pass(5)
        #expect(cluster.state(1) == .canceled)
    }

    @Test func `forgetting the node ends the wait`() throws {
        let cluster = try FileCluster(3, isReadable: true)
        let attempt = try cluster.work(FileCluster.pausing(), for: 100)
        let node = try cluster.node(attempt.node) { $0.id }
        cluster.cut(attempt.node)
        try #require(cluster.timeToMove(attempt, atMost: 20) == nil)
        #expect(cluster.reply(cluster.neighbour(of: attempt), .forget(node))?.refusal == nil)
        #expect(cluster.timeToMove(attempt, atMost: 10) != nil)
    }

    @Test func `a node that returns without the container ends the wait`() throws {
        let cluster = try FileCluster(3)
        let attempt = try cluster.work(FileCluster.pausing(), for: 100)
        cluster.stop(attempt.node)
        try #require(cluster.timeToMove(attempt, atMost: 20) == nil)
        try cluster.start(attempt.node)
        #expect(cluster.timeToMove(attempt, atMost: 10) != nil)
    }

    @Test func `after a night without a quorum, the first two nodes leave the third its task`()
        throws
    {
        let cluster = try FileCluster(3, isReadable: true)
        let attempt = try cluster.work(FileCluster.pausing(patience: .seconds(30)), for: 1)
        cluster.cut(0, 1, 2)
        cluster.pass(120)
        cluster.cut(attempt.node)
        cluster.pass(20)
        cluster.mend()
        #expect(cluster.goesOn(attempt))
    }

    // MARK: Ranks

    private func pausedRanks(in cluster: FileCluster) throws -> [FileCluster.Attempt] {
        var spec = FileCluster.ranked(2)
        spec.onPartition = .pause
        cluster.submit(1, spec)
        let ranks = try cluster.ranks(2, of: 1)
        cluster.pass(40)
        cluster.cut(ranks[1].node)
        cluster.pass(25)
        try #require(cluster.isFrozen(ranks[1]) && !cluster.wasStopped(ranks[0]))
        return ranks
    }

    @Test func `a paused rank goes on although its session has expired`() throws {
        let cluster = try FileCluster.forRanks(3)
        let ranks = try pausedRanks(in: cluster)
        #expect(try cluster.status(Self.first, at: ranks[0].node).pause != nil)
        cluster.mend()
        #expect(cluster.goesOn(ranks[1]) && !cluster.wasStopped(ranks[0]))
    }

    @Test func `a dropped rank ends the attempt`() throws {
        let cluster = try FileCluster.forRanks(3)
        let ranks = try pausedRanks(in: cluster)
        cluster.pass(40) { cluster.wasStopped(ranks[0]) }
        #expect(cluster.wasStopped(ranks[0]))
    }

    @Test func `ranks that need every node wait for the whole patience`() throws {
        let cluster = try FileCluster.forRanks(3)
        var spec = FileCluster.ranked(3)
        (spec.onPartition, spec.patience) = (.pause, .seconds(40))
        cluster.submit(1, spec)
        let ranks = try cluster.ranks(3, of: 1)
        cluster.cut(ranks[1].node)
        cluster.pass(38)
        #expect(!cluster.wasStopped(ranks[0]))
        cluster.pass(20)
        #expect(cluster.wasStopped(ranks[0]))
    }

    @Test func `an attempt that fails while one of its ranks is paused is lost`() throws {
        let cluster = try FileCluster.forRanks(3)
        let ranks = try pausedRanks(in: cluster)
        cluster.end(ranks[0], code: 1)
        cluster.conclude(ranks[0])
        _ = try cluster.ranks(2, of: 1, attempt: 2)
        #expect(try cluster.status(Self.first, at: ranks[0].node).attempts.first?.phase == .lost)
    }
}

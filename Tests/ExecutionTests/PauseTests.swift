import Model
import Testing

@testable import Administration
@testable import Cluster
@testable import ClusterHarness
@testable import Execution
@testable import Messaging
@testable import Reports

/// What a node does with its tasks when its lease ends, and when it regains a lease.
@Suite struct PauseTests {
    private static let first = FileCluster.task(1)

    @Test func `when all links are down, tasks that pause go on and the others die`() throws {
        let cluster = try FileCluster(3, isReadable: true)
        let paused = try (0..<3).map {
            try cluster.work(FileCluster.pausing(on: $0), as: UInt64($0 + 1), for: 0)
        }
        var small = FileCluster.spec(on: 0)
        small.resources.cpuMillis = 0
        let bound = try cluster.work(small, as: 4, for: 0)
        cluster.cut(0, 1, 2)
        cluster.pass(15)
        #expect(paused.allSatisfy(cluster.isFrozen) && cluster.wasKilled(bound))
        cluster.mend()
        cluster.pass(20)
        // The paused tasks must stay frozen until the killed task has exited. Thawing needs a later
        // guard deadline, which would let the killed task live on if its kill hung.
        #expect(cluster.isFrozen(paused[0]))
        cluster.tell(0, .container(bound.id, .exited(ExitStatus(code: 137))))
        cluster.pass(20) { !cluster.isFrozen(paused[0]) }
        for attempt in paused {
            #expect(!cluster.isFrozen(attempt) && !cluster.wasKilled(attempt))
            // Expect exactly one resume command. The first session after the outage has expired by
            // the time the node learns of it, so only the second session resumes the task.
            let commands = cluster[attempt.node].commands
            #expect(commands.count { $0.id == attempt.id && $0.command == .resume } == 1)
            let attempts = try cluster.status(attempt.id.task, at: 1).attempts
            #expect(attempts.map(\.token) == [attempt.id.token] && attempts[0].phase == .running)
        }
    }

    @Test func `in a cluster of two, a task resumes when the voter is back`() throws {
        let cluster = try FileCluster(2)
        let attempt = try cluster.work(FileCluster.pausing(on: 1), for: 1)
        cluster.stop(0)
        cluster.pass(120)
        let status = try cluster.status(Self.first, at: 1)
        #expect(status.state == .running && status.pause?.node == "node1")
        #expect(status.pause?.until == nil)
        try cluster.start(0)
        #expect(cluster.goesOn(attempt))
    }

    @Test func `a renewal that comes just after the freeze resumes the task`() throws {
        let cluster = try FileCluster(3)
        let attempt = try cluster.work(FileCluster.pausing(), for: 1)
        cluster[attempt.node].frozen[attempt.id] = cluster.now
        #expect(cluster.goesOn(attempt))
    }

    @Test func `a restarted daemon neither thaws nor forfeits before it has a lease`() throws {
        let cluster = try FileCluster(3, isReadable: true)
        let attempt = try cluster.work(FileCluster.pausing(), for: 60)
        cluster.cut(attempt.node)
        cluster.pass(8)
        cluster.stop(attempt.node)
        try cluster.start(
            attempt.node, finding: [AdoptedContainer(id: attempt.id, state: .started)])
        cluster.pass(20)
        #expect(!cluster[attempt.node].wasTold(attempt.id, .resume) && !cluster.wasKilled(attempt))
        cluster.mend()
        #expect(cluster.goesOn(attempt))
    }

    @Test(arguments: [nil, NodeMutation.resumesUnclaimed])
    func `a dropped attempt is killed, and its hanging kill holds up nothing`(
        mutation: NodeMutation?
    ) throws {
        let cluster = try FileCluster(3, mutation: mutation, isReadable: true)
        let attempt = try cluster.work(FileCluster.pausing(), for: 1)
        cluster.cut(attempt.node)
        try #require(cluster.timeToMove(attempt, atMost: 30) != nil)
        cluster.mend()
        cluster.pass(20)
        #expect(cluster[attempt.node].wasTold(attempt.id, .resume) == (mutation != nil))
        guard mutation == nil else { return }
        #expect(cluster.wasKilled(attempt))
        #expect(cluster[attempt.node].guardDeadline > cluster.now)
    }

    /// A thaw request is still pending at the guard, so extending the guard's deadline could let
    /// the attempt run although its claim was dropped.
    @Test(arguments: [nil, NodeMutation.trustsThawingContainers])
    func `the guard gets no new deadline while a dropped attempt's thaw is unanswered`(
        mutation: NodeMutation?
    ) throws {
        let cluster = try FileCluster(3, mutation: mutation, isReadable: true)
        let attempt = try cluster.work(FileCluster.pausing(), for: 1)
        let machine = cluster[attempt.node]
        (machine.frozen[attempt.id], machine.answersResumes) = (cluster.now, false)
        cluster.pass(3)
        try #require(machine.wasTold(attempt.id, .resume))
        cluster.cut(attempt.node)
        try #require(cluster.timeToMove(attempt, atMost: 30) != nil)
        cluster.mend()
        cluster.pass(20)
        #expect(cluster.wasKilled(attempt))
        #expect((machine.guardDeadline > cluster.now) == (mutation != nil))
    }

    @Test(arguments: [
        (5, nil, AttemptRow.Phase.lost), (70, nil, .failed),
        (5, NodeMutation.blamesPausedTasks, .failed),
    ])
    func `a failure within a minute of a pause is a loss`(
        delay: Int, mutation: NodeMutation?, phase: AttemptRow.Phase
    ) throws {
        let cluster = try FileCluster(3, mutation: mutation, isReadable: true)
        let attempt = try cluster.work(FileCluster.pausing(), for: 1)
        cluster.cut(0, 1, 2)
        cluster.pass(10)
        cluster.mend()
        try #require(cluster.goesOn(attempt))
        cluster.pass(delay)
        cluster.end(attempt, code: 1)
        cluster.pass(10)
        #expect(try cluster.status(Self.first, at: 0).attempts.first?.phase == phase)
        #expect(cluster.hasMoved(attempt) == (phase == .lost))
    }

    @Test(arguments: [false, true])
    func `a task that its user interrupts has failed, also during a pause`(isFrozen: Bool) throws {
        let cluster = try FileCluster(3, isReadable: true)
        let attempt = try cluster.work(FileCluster.pausing(), for: 1)
        cluster.cut(0, 1, 2)
        cluster.pass(10)
        if isFrozen { _ = cluster.ask(attempt.node, .signal(Self.first, 2)) }
        cluster.pass(70)
        cluster.mend()
        try #require(cluster.goesOn(attempt))
        if !isFrozen { _ = cluster.ask(attempt.node, .signal(Self.first, 2)) }
        cluster.end(attempt, code: 130)
        cluster.pass(5)
        #expect(cluster.state(1) == .failed && !cluster.hasMoved(attempt))
    }

    @Test func `a task whose time runs out in a pause gets its grace period afterwards`() throws {
        let cluster = try FileCluster(3, isReadable: true)
        var spec = FileCluster.pausing()
        spec.timeout = .seconds(15)
        let attempt = try cluster.work(spec, for: 1)
        cluster.cut(0, 1, 2)
        cluster.pass(60)
        cluster.mend()
        #expect(cluster.wasStopped(attempt) && cluster.goesOn(attempt))
        cluster.pass(15)
        #expect(cluster.wasKilled(attempt))
    }

    @Test func `a node without a freezer kills, and its claim gets no patience`() throws {
        let cluster = try FileCluster(3, isReadable: true) { $1.canPause = false }
        let attempt = try cluster.work(FileCluster.pausing(), for: 60)
        cluster.cut(attempt.node)
        #expect(cluster.timeToMove(attempt, atMost: 15) != nil)
        #expect(cluster.wasKilled(attempt) && !cluster.isFrozen(attempt))
    }

    @Test func `a last attempt that is killed on a healthy node keeps its files`() throws {
        let cluster = try FileCluster(3, isReadable: true)
        var spec = FileCluster.spec()
        spec.restart = .never
        let attempt = try cluster.work(spec, for: 1)
        cluster.cut(attempt.node)
        cluster.pass(15)
        try #require(cluster.wasKilled(attempt))
        cluster.tell(attempt.node, .container(attempt.id, .vanished("the guard has ended")))
        #expect(!cluster[attempt.node].wasTold(attempt.id, .remove))
        var outputs = AttemptOutputs()
        outputs.files = FileCluster.tree(7)
        cluster.store(outputs, of: attempt.id, on: attempt.node)
        cluster.mend()
        cluster.pass(20)
        let status = try cluster.status(Self.first, at: cluster.neighbour(of: attempt))
        #expect(status.state == .lost && status.outputs.files == FileCluster.tree(7))
    }

    @Test func `a machine that shuts down stops its tasks, and is not drained afterwards`() throws {
        let cluster = try FileCluster(3)
        let attempt = try cluster.work(FileCluster.checkpointing(), for: 0)
        _ = cluster.ask(attempt.node, .powerOff)
        #expect(cluster.wasStopped(attempt))
        #expect(try !cluster.node(attempt.node) { $0.hasSavedAll })
        try cluster.exit(attempt, code: 143, .stored(FileCluster.tree(1)))
        let next = try cluster.successor(of: attempt)
        #expect(next.node != attempt.node && cluster.restored(in: next) == FileCluster.tree(1))
        #expect(try cluster.node(attempt.node) { $0.hasSavedAll && $0.holdsNothing })
        cluster.stop(attempt.node)
        try cluster.start(attempt.node)
        cluster.pass(10)
        _ = try cluster.launch(FileCluster.spec(on: attempt.node), as: FileCluster.task(2))
    }

    @Test func `a canceled array ends although only the lock knows of a lost node's chunk`() throws
    {
        let cluster = try FileCluster(3, isReadable: true)
        var spec = FileCluster.array(1, on: 2)
        spec.onPartition = .pause
        cluster.loses = { sender, _, packet in sender == 2 && packet.hasPrefix("table") }
        cluster.submit(1, spec)
        cluster.pass(5)
        try #require(cluster.starts.count == 1)
        cluster.cut(2)
        _ = cluster.reply(0, .cancel(FileCluster.task(1)))
        cluster.pass(90)
        #expect(try cluster.status(FileCluster.task(1), at: 0).state == .canceled)
    }
}

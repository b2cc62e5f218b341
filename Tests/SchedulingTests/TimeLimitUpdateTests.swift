import Model
import TestSupport
import Testing

@testable import Cluster
@testable import ClusterHarness

/// A new time limit counts once the task's node has confirmed it, and then on every timer.
@Suite struct TimeLimitUpdateTests {
    private let task = FileCluster.task(1)

    private func timed(_ seconds: Int, on node: Int? = 1) -> TaskSpec {
        var spec = FileCluster.plain(on: node)
        (spec.timeout, spec.submitter) = (.seconds(seconds), "ana")
        return spec
    }

    /// A Slurm job whose supervisor has the timer, and sends a signal 10 s before the end.
    private var job: TaskSpec {
        var spec = FileCluster.plain(on: 1)
        spec.command = [TaskClient.supervisor, "job.sh"]
        spec.environment = [
            "MAGPIE_SLURM_LIMIT=60", "MAGPIE_SLURM_WARNING=10@50", "MAGPIE_SLURM_REQUEUES=1",
        ]
        return spec
    }

    @Test(arguments: [(20, 50), (50, 20)])
    func `a running task is stopped at the limit that another node has given it`(
        submitted: Int, updated: Int
    ) throws {
        let cluster = try FileCluster(3)
        let attempt = try cluster.launch(timed(submitted), as: task)
        let start = cluster.now
        let update = try cluster.update(task, at: 2) { $0.timeLimit = .seconds(updated) }
        #expect(try cluster.effect(of: update, on: task, at: 2).state == .inEffect)
        #expect(cluster.timeout(of: attempt, since: start) == updated)
    }

    @Test func `a limit can be removed`() throws {
        let cluster = try FileCluster(3)
        let attempt = try cluster.launch(timed(10), as: task)
        try cluster.update(task) { $0.timeLimit = .zero }
        #expect(cluster.timeout(of: attempt, since: cluster.now, within: 30) == nil)
    }

    @Test func `a limit that has already passed is refused, with the form that adds time`() throws {
        let cluster = try FileCluster(1)
        let attempt = try cluster.launch(timed(100, on: 0), as: task)
        cluster.pass(20)
        let refusal = #expect(throws: Refusal.self) {
            try cluster.update(task) { $0.timeLimit = .seconds(10) }
        }
        #expect(refusal?.message.contains("+10s") == true)
        #expect(!cluster.hasTimedOut(attempt))
    }

    @Test func `a limit that the task's node has not heard of is not shown as in force`() throws {
        let cluster = try FileCluster(3, isReadable: true)
        let attempt = try cluster.launch(timed(15), as: task)
        let start = cluster.now
        cluster.withholdTable(from: 1)
        let update = try cluster.update(task) { $0.timeLimit = .seconds(100) }
        let effect = try cluster.effect(of: update, on: task)
        #expect(effect.state == .open && effect.message.contains("node node1 has not confirmed"))
        #expect(try cluster.specs(of: task).allSatisfy { $0.timeLimit == .seconds(15) })
        #expect(cluster.timeout(of: attempt, since: start) == 15)
        cluster.mend()
        cluster.end(attempt, code: 143)
        cluster.pass(15)
        #expect(try cluster.effect(of: update, on: task).state == .void)
        #expect(try cluster.specs(of: task).allSatisfy { $0.timeLimit == .seconds(15) })
    }

    @Test(.slow) func `of two updates in a partition, the later one holds everywhere`() throws {
        let cluster = try FileCluster(3)
        let attempt = try cluster.launch(timed(40), as: task)
        let start = cluster.now
        cluster.cut(2)
        let earlier = try cluster.update(task) { $0.timeLimit = .seconds(120) }
        try cluster.update(task, at: 2, by: "root") { $0.timeLimit = .seconds(70) }
        #expect(try cluster.specs(of: task)[1].timeLimit == .seconds(120))
        cluster.mend()
        cluster.pass(25)
        #expect(try cluster.specs(of: task).allSatisfy { $0.timeLimit == .seconds(70) })
        let effect = try cluster.effect(of: earlier, on: task)
        #expect(effect.state == .void && effect.message.hasPrefix("root has changed it since"))
        #expect(cluster.timeout(of: attempt, since: start) == 70)
    }

    @Test func `an update through a node whose clock is behind replaces the one before`() throws {
        let cluster = try FileCluster(3)
        _ = try cluster.launch(timed(40), as: task)
        try cluster.update(task) { $0.timeLimit = .seconds(120) }
        cluster[2].clockLead = .seconds(-5)
        cluster.tell(2, .wallClock(cluster.wallTime(of: 2)))
        try cluster.update(task, at: 2) { $0.timeLimit = .seconds(70) }
        #expect(try cluster.specs(of: task).allSatisfy { $0.timeLimit == .seconds(70) })
    }

    @Test func `a confirmed limit outlasts a restart of the daemon`() throws {
        let cluster = try FileCluster(3)
        let attempt = try cluster.launch(timed(10), as: task)
        let start = cluster.now
        try cluster.update(task) { $0.timeLimit = .seconds(40) }
        cluster.pass(12)
        cluster.stop(1)
        let found = AdoptedContainer(id: attempt.id, state: .started, age: cluster.now - start)
        try cluster.start(1, finding: [found])
        #expect(cluster.timeout(of: attempt, since: start) == 40)
    }

    @Test(arguments: [nil, NodeMutation.confirmsUnstoredLimit])
    func `a limit is not confirmed before it is on its node's disk`(mutation: NodeMutation?) throws
    {
        let cluster = try FileCluster(3, mutation: mutation)
        _ = try cluster.launch(timed(10), as: task)
        cluster[1].isDiskStuck = true
        let update = try cluster.update(task) { $0.timeLimit = .seconds(40) }
        let state = try cluster.effect(of: update, on: task).state
        #expect(state == (mutation == nil ? .open : .inEffect))
    }

    @Test func `a queued task starts with its new limit`() throws {
        let cluster = try FileCluster(2)
        let blocker = try cluster.block(1, with: 9)
        cluster.submit(1, timed(10))
        let update = try cluster.update(task) { $0.timeLimit = .seconds(30) }
        #expect(try cluster.effect(of: update, on: task).state == .inEffect)
        cluster.end(blocker)
        cluster.pass(10) { cluster.hasStarted(1) }
        #expect(cluster.createdSpec(of: task)?.timeout == .seconds(30))
    }

    @Test func `a Slurm job's own timer gets the limit, and its signal keeps its distance`() throws
    {
        let cluster = try FileCluster(2)
        let attempt = try cluster.launch(job, as: task)
        try cluster.update(task) { $0.timeLimit = .seconds(180) }
        #expect(cluster[1].wasTold(attempt.id, .setTimeLimit(.seconds(180))))
        let spec = try cluster.specs(of: task)[0]
        #expect(spec.timeout == nil && spec.environment.contains("MAGPIE_SLURM_WARNING=10@170"))
    }

    @Test func `a timer inside a container of an older release is not said to change`() throws {
        let cluster = try FileCluster(3)
        let attempt = try cluster.launch(job, as: task)
        cluster.stop(1)
        try cluster.start(1, finding: [AdoptedContainer(id: attempt.id, state: .started)])
        cluster.pass(5)
        let update = try cluster.update(task) { $0.timeLimit = .seconds(180) }
        let effect = try cluster.effect(of: update, on: task)
        #expect(effect.state == .void && effect.message.contains("its own timer"))
        #expect(try cluster.specs(of: task).allSatisfy { $0.timeLimit == .seconds(60) })
    }

    @Test(.slow) func `every rank gets the limit`() throws {
        let cluster = try FileCluster.forRanks(3)
        var spec = FileCluster.ranked(2)
        spec.timeout = .seconds(15)
        cluster.submit(1, spec)
        let ranks = try cluster.ranks(2, of: 1)
        let start = cluster.now
        let update = try cluster.update(task) { $0.timeLimit = .seconds(45) }
        #expect(try cluster.effect(of: update, on: task).state == .inEffect)
        cluster.pass(38)
        #expect(!ranks.contains { cluster.hasTimedOut($0) || cluster.wasStopped($0) })
        #expect(cluster.timeout(of: ranks[0], since: start) == 45)
    }

    @Test(.slow) func `a running chunk and the later ones get the limit for each member`() throws {
        let cluster = try FileCluster(2)
        var spec = FileCluster.array(6, on: 1)
        spec.array?.chunkSize = 3
        spec.array?.parallelMax = 1
        spec.timeout = .seconds(5)
        cluster.submit(1, spec)
        cluster.pass(10) { !cluster.starts.isEmpty }
        let first = try #require(cluster.starts.first)
        try cluster.update(task) { $0.timeLimit = .seconds(100) }
        #expect(cluster[1].wasTold(first.id, .setTimeLimit(.seconds(100))))
        #expect(cluster.timeout(of: first, since: cluster.now, within: 70) == nil)
        cluster.end(first)
        cluster.pass(10) { cluster.starts.count == 2 }
        let second = try #require(cluster.createdSpec(of: cluster.starts[1].id.task))
        #expect(second.chunk?.memberTimeout == .seconds(100))
    }

    @Test(.slow, arguments: [false, true])
    func `only an admin extends a task into room that is kept for a colleague`(isAdmin: Bool) throws
    {
        let busy = try BusyCluster(1)
        let mine = try busy.launch(BusyCluster.task(timeout: 300))
        let large = busy.submit(BusyCluster.task(cores: 4, by: "ben", priority: 1))
        busy.run(for: 1)
        busy.submit(BusyCluster.task())
        busy.run(for: 100) { !busy.keepers.isEmpty }
        let update = try busy.cluster.update(mine) {
            ($0.timeLimit, $0.takesKeptRoom) = (.seconds(900), isAdmin)
        }
        let effect = try busy.cluster.effect(of: update, on: mine)
        #expect(effect.state == (isAdmin ? .inEffect : .void))
        #expect(effect.message.contains("keeps room for task \(large.shortText)") != isAdmin)
        #expect(try busy.cluster.specs(of: mine)[0].timeLimit == .seconds(isAdmin ? 900 : 300))
    }
}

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

/// When checkpoints are recorded, and which one the next attempt starts from.
@Suite struct CheckpointTests {
    private let task = FileCluster.task(1)
    private let tree = FileCluster.tree

    private func running(
        nodes: Int = 3, mutation: NodeMutation? = nil, _ adjust: (inout TaskSpec) -> Void = { _ in }
    ) throws -> (cluster: FileCluster, attempt: FileCluster.Attempt, other: Int) {
        let cluster = try FileCluster(nodes, mutation: mutation, isReadable: true)
        var spec = FileCluster.checkpointing()
        adjust(&spec)
        let attempt = try cluster.launch(spec, as: task)
        return (cluster, attempt, (attempt.node + 1) % nodes)
    }

    private func drain(_ attempt: FileCluster.Attempt, in cluster: FileCluster) throws {
        cluster.drain(attempt.node, .start(deadline: .zero), via: attempt.node)
        cluster.run(for: .milliseconds(100))
        try #require(cluster[attempt.node].wasTold(attempt.id, .noteEnd(.drained)))
    }

    // MARK: Periodic checkpoints

    @Test func `a periodic checkpoint is recorded only when a second node has it`() throws {
        let (cluster, attempt, other) = try running()
        #expect(try cluster.start(of: attempt, at: other) == CheckpointStart(time: nil))
        try cluster.save(1, in: attempt)
        #expect(try cluster.status(task, at: other).checkpoint?.tree == tree(1))
        #expect(cluster.holders(of: tree(1)).count == 2)
        for machine in cluster.machines { machine.storeFailure = "the disk is full" }
        try cluster.save(2, in: attempt)
        let stuck = try cluster.status(task, at: other)
        #expect(stuck.checkpoint?.tree == tree(1) && stuck.checkpointWarning?.cause == .notCopied)
        for machine in cluster.machines { machine.storeFailure = nil }
        try cluster.save(2, in: attempt)
        let mended = try cluster.status(task, at: other)
        #expect(mended.checkpoint?.tree == tree(2) && mended.checkpointWarning == nil)
    }

    @Test(arguments: [false, true])
    func `live sync stores every ten seconds, whatever the interval`(hasLiveSync: Bool) throws {
        let (cluster, attempt, _) = try running {
            $0.checkpoint?.interval = CheckpointSpec.intervalDefault
            $0.checkpoint?.hasLiveSync = hasLiveSync
        }
        for count in 1...2 {
            cluster.run(for: .seconds(11))
            try #require(cluster.checkpointRequests(of: attempt).count == (hasLiveSync ? count : 0))
            if hasLiveSync { try cluster.answer(attempt, .unchanged) }
        }
    }

    @Test func `a lone node records with one copy, and an unchanged folder adds nothing`() throws {
        let (cluster, attempt, _) = try running(nodes: 1)
        try cluster.save(1, in: attempt)
        let first = try #require(try cluster.status(task, at: 0).checkpoint)
        try cluster.answerNext(attempt, .unchanged)
        try cluster.save(1, in: attempt)
        #expect(cluster.checkpointRequests(of: attempt).last?.previous == tree(1).digest)
        #expect(try cluster.node(0) { $0.table.record(task)?.checkpoints } == [first])
    }

    @Test func `every node shows why a folder is not stored, until it is`() throws {
        let (cluster, attempt, other) = try running()
        try cluster.save(1, in: attempt)
        let busy = CheckpointFailure(.busy, detail: "ckpt/log")
        for _ in 1...3 { try cluster.answerNext(attempt, .notStored(busy)) }
        #expect(try cluster.status(task, at: other).checkpointWarning == busy)
        #expect(cluster[attempt.node].warnings.count { $0.contains(busy.message) } == 1)
        try cluster.answerNext(attempt, .unchanged)
        #expect(try cluster.status(task, at: other).checkpointWarning == busy)
        try cluster.save(2, in: attempt)
        #expect(try cluster.status(task, at: other).checkpointWarning == nil)
    }

    /// A leftover warning about a periodic checkpoint would make clients download each rank's stale
    /// folder instead of the merged checkpoint.
    @Test(arguments: [true, false])
    func `a complete task has a warning only if its final checkpoint failed`(fails: Bool) throws {
        let (cluster, attempt, other) = try running()
        try cluster.save(1, in: attempt)
        let busy = CheckpointFailure(.busy)
        try cluster.answerNext(attempt, .notStored(busy))
        try cluster.exit(attempt, code: 0, fails ? .notStored(busy) : .unchanged)
        cluster.run(for: .seconds(1))
        let status = try cluster.status(task, at: other)
        #expect(status.state == .complete && status.checkpointWarning == (fails ? busy : nil))
    }

    @Test func `a hung store is asked once, and cannot block a task's end`() throws {
        let (cluster, attempt, other) = try running()
        cluster.run(for: FileCluster.timing.storeWait + FileCluster.checkpointInterval * 4)
        #expect(cluster.checkpointRequests(of: attempt).count == 1)
        #expect(try cluster.status(task, at: other).checkpointWarning?.cause == .timedOut)
        cluster.tell(attempt.node, .container(attempt.id, .exited(ExitStatus(code: 0))))
        cluster.run(for: FileCluster.timing.storeWait + .seconds(1))
        cluster.store(AttemptOutputs(), of: attempt.id, on: attempt.node)
        cluster.run(for: .seconds(1))
        #expect(cluster.state(1, at: other) == .complete)
    }

    @Test func `a lost node's row is overwritten, and its checkpoint and start stay`() throws {
        let (cluster, attempt, _) = try running()
        try cluster.save(1, 2, in: attempt)
        // Drain the other nodes, so that none takes the task and the leader marks the attempt as
        // lost.
        let others = (0..<3).filter { $0 != attempt.node }
        for other in others { cluster.drain(other, via: other) }
        cluster.stop(attempt.node)
        cluster.run(for: .seconds(20))
        for other in others { cluster.tell(other, .housekeeping) }
        cluster.run(for: .seconds(1))
        #expect(cluster.state(1, at: others[0]) == .queued)
        #expect(try cluster.start(of: attempt, at: others[0]) == CheckpointStart(time: nil))
        cluster.drain(others[0], .resume, via: others[0])
        let next = try cluster.successor(of: attempt)
        let newest = try #require(try cluster.status(task, at: next.node).checkpoint)
        #expect(cluster.restored(in: next) == tree(2))
        #expect(
            try cluster.start(of: next) == CheckpointStart(time: newest.time, caveat: .unconfirmed))
    }

    @Test func `a forfeited attempt takes no checkpoint`() throws {
        let (cluster, attempt, other) = try running()
        cluster.run(for: FileCluster.checkpointInterval)
        cluster.drive(attempt.node) {
            $0.act(at: cluster.now, emit: $1) { $0.supervisor(.forfeit(attempt.id)) }
        }
        try cluster.answer(attempt, .stored(tree(1)))
        cluster.tell(attempt.node, .container(attempt.id, .exited(ExitStatus(code: 137))))
        cluster.run(for: FileCluster.checkpointInterval * 2)
        #expect(cluster.checkpointRequests(of: attempt).map(\.occasion) == [.periodic])
        #expect(try cluster.status(task, at: other).checkpoint == nil)
    }

    // MARK: Planned stops

    @Test func `a final checkpoint is recorded at once, and the release waits for its copy`() throws
    {
        let (cluster, attempt, other) = try running()
        try cluster.save(1, in: attempt)
        try drain(attempt, in: cluster)
        for machine in cluster.machines { machine.stallsFetches = true }
        try cluster.exit(attempt, code: 0, .stored(tree(2)))
        cluster.run(for: .seconds(3))
        let final = try #require(try cluster.status(task, at: other).checkpoint)
        #expect(final.tree == tree(2) && final.isFinal)
        #expect(try cluster.node(attempt.node) { $0.executor.supervisor.holds(attempt.id) })
        for index in 0..<3 where index != attempt.node { cluster.put(tree(2), on: index) }
        let next = try cluster.successor(of: attempt)
        #expect(cluster.restored(in: next) == tree(2))
        #expect(try cluster.start(of: next) == CheckpointStart(time: final.time))
    }

    @Test(arguments: [nil, NodeMutation.skipsCheckpointInquiry])
    func `the next attempt queries the members if the release arrives before the table`(
        mutation: NodeMutation?
    )
        throws
    {
        let (cluster, attempt, _) = try running(mutation: mutation) {
            $0.restart = .onFailure(restartsMax: 1)
        }
        // The peers learn that the attempt ended, but miss all table updates about its checkpoint.
        var row = try #require(try cluster.node(attempt.node) { $0.table.attempt(attempt.id) })
        (row.phase, row.exit) = (.failed, ExitStatus(code: 1))
        cluster.loses = { sender, _, packet in sender == attempt.node && packet.hasPrefix("table") }
        cluster.drain(attempt.node, via: attempt.node)
        try cluster.exit(attempt, code: 1, .stored(tree(1)))
        cluster.drive((attempt.node + 1) % 3) {
            $0.act(at: cluster.now, emit: $1) { $0.table(.writeAttempt(task, row)) }
        }
        let next = try cluster.successor(of: attempt)
        #expect(cluster.restored(in: next) == (mutation == nil ? tree(1) : nil))
    }

    @Test func `a silent member delays a start only briefly, and a cancel not at all`() throws {
        for isCanceled in [false, true] {
            let (cluster, attempt, other) = try running()
            var queryCount = 0
            cluster.loses = { _, receiver, packet in
                guard receiver == attempt.node, packet.contains("checkpointQuery") else {
                    return false
                }
                queryCount += 1
                return true
            }
            try drain(attempt, in: cluster)
            try cluster.exit(attempt, code: 0, .stored(tree(1)))
            cluster.run(for: .seconds(10)) { queryCount > 1 }
            #expect(queryCount > 1 && cluster.starts.count == 1)
            if isCanceled { _ = cluster.reply(other, .cancel(task)) }
            cluster.run(for: FileCluster.timing.inquiryWait + .seconds(1))
            #expect(cluster.state(1, at: other) == (isCanceled ? .canceled : .running))
            guard !isCanceled else { continue }
            // The new attempt starts without a warning, since the old attempt's row already names
            // its last checkpoint.
            #expect(try cluster.start(of: cluster.successor(of: attempt)).caveat == nil)
        }
    }

    @Test func `a preempted task goes on from its final checkpoint, and keeps its start`() throws {
        let (cluster, attempt, _) = try running(nodes: 1) {
            ($0.isPreemptible, $0.resources.cpuMillis, $0.attemptsMax) = (true, 1_000, 1)
        }
        var urgent = FileCluster.plain()
        urgent.priority = 1
        cluster.submit(2, urgent)
        let stop = ContainerCommand.noteEnd(.preempted(for: FileCluster.task(2)))
        cluster.run(for: .seconds(30)) { cluster[0].wasTold(attempt.id, stop) }
        try cluster.exit(attempt, code: 0, .stored(tree(1)))
        try cluster.finish(FileCluster.task(2))
        #expect(cluster.restored(in: try cluster.successor(of: attempt)) == tree(1))
        #expect(try cluster.start(of: attempt) == CheckpointStart(time: nil))
    }

    @Test func `a task runs in slices of its timeout, each resuming the last`() throws {
        let (cluster, first, other) = try running {
            ($0.timeout, $0.restart) = (.seconds(1), .onFailure(restartsMax: 2))
        }
        var attempt = first
        for slice in 1...3 as ClosedRange<UInt8> {
            cluster.run(for: .seconds(1))
            #expect(cluster[attempt.node].wasTold(attempt.id, .noteEnd(.timedOut)))
            try cluster.exit(attempt, code: 0, .stored(tree(slice)))
            guard slice < 3 else { break }
            attempt = try cluster.successor(of: attempt)
            #expect(cluster.restored(in: attempt) == tree(slice))
        }
        cluster.run(for: .seconds(1))
        let status = try cluster.status(task, at: other)
        #expect(status.state == .failed && status.checkpoint?.tree == tree(3))
    }

    @Test func `after a kill the last whole checkpoint is used, even if it had no copy yet`()
        throws
    {
        let (cluster, attempt, other) = try running { $0.restart = .onFailure(restartsMax: 1) }
        try cluster.save(1, in: attempt)
        for machine in cluster.machines { machine.storeFailure = "the disk is full" }
        try cluster.save(2, in: attempt)
        for machine in cluster.machines { machine.storeFailure = nil }
        try cluster.exit(attempt, code: 137, .notStored(CheckpointFailure(.interrupted)))
        #expect(cluster.checkpointRequests(of: attempt).last?.occasion == .killed)
        #expect(cluster.restored(in: try cluster.successor(of: attempt)) == tree(2))
        #expect(try cluster.status(task, at: other).checkpointWarning?.cause == .interrupted)
    }

    @Test func `a restarted daemon keeps checkpointing the tasks that it adopts`() throws {
        let (cluster, attempt, other) = try running()
        func restart(finding state: ContainerEvent, _ cause: EndCause? = nil) throws {
            cluster.stop(attempt.node)
            let found = AdoptedContainer(id: attempt.id, state: state, endCause: cause)
            try cluster.start(attempt.node, finding: [found])
            cluster.run(for: .seconds(10)) { !cluster.checkpointRequests(of: attempt).isEmpty }
        }
        try cluster.save(1, in: attempt)
        try restart(finding: .started)
        #expect(cluster.checkpointRequests(of: attempt).map(\.previous) == [tree(1).digest])
        try cluster.answer(attempt, .stored(tree(2)))
        #expect(try cluster.status(task, at: other).checkpoint?.tree == tree(2))
        try restart(finding: .exited(ExitStatus(code: 0)), .drained)
        #expect(cluster.checkpointRequests(of: attempt).map(\.occasion) == [.exited])
        try cluster.answer(attempt, .stored(tree(3)))
        cluster.store(AttemptOutputs(), of: attempt.id, on: attempt.node)
        #expect(cluster.restored(in: try cluster.successor(of: attempt)) == tree(3))
        #expect(try cluster.start(of: attempt, at: other) == CheckpointStart(time: nil))
    }

    // MARK: Falling back

    @Test(arguments: [1, 2])
    func `after the input wait a task falls back to an older checkpoint or none, and says so`(
        lostCount: Int
    ) throws {
        let (cluster, attempt, other) = try running { $0.restart = .onFailure(restartsMax: 1) }
        try cluster.save(1, in: attempt)
        let older = try cluster.status(task, at: other).checkpoint
        try cluster.exit(attempt, code: 1, .stored(tree(2)))
        cluster.run(for: .milliseconds(100))
        for lost in [tree(2), tree(1)].prefix(lostCount) { cluster.destroy(lost) }
        cluster.run(for: FileCluster.timing.inputsWait - .seconds(5))
        #expect(cluster.starts.count == 1)
        let obstacle = try cluster.node(other) {
            $0.table.record(task).flatMap(MissingInputs.obstacle)
        }
        #expect(obstacle?.message.contains("its checkpoint") == true)
        let next = try cluster.successor(of: attempt, within: .seconds(90))
        #expect(cluster.restored(in: next) == (lostCount == 1 ? tree(1) : nil))
        let start = CheckpointStart(time: lostCount == 1 ? older?.time : nil, caveat: .newestLost)
        #expect(try cluster.start(of: next, at: other) == start)
    }
}

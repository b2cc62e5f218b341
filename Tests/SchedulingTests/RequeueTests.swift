import Model
import TestSupport
import Testing

@testable import Cluster
@testable import ClusterHarness

/// A Slurm job that requeues itself goes through the queue when its room is wanted, with its files.
@Suite struct RequeueTests {
    private let task = FileCluster.task(1)
    private let saved = AttemptOutputs(files: FileCluster.tree(7))

    private func job(on node: Int? = nil) -> TaskSpec {
        var spec = FileCluster.spec(on: node)
        (spec.command, spec.submitter) = ([TaskClient.supervisor, "job"], "ana")
        (spec.environment, spec.resources.cpuMillis) = (["MAGPIE_SLURM_REQUEUES=9"], 1_000)
        return spec
    }

    private func rule(of attempt: FileCluster.Attempt, in cluster: FileCluster) -> RequeueRule? {
        for case (attempt.id, .setRequeueRule(let rule)) in cluster[attempt.node].commands
            .reversed()
        {
            return rule
        }
        return nil
    }

    private func spec(of attempt: FileCluster.Attempt, in cluster: FileCluster) -> TaskSpec? {
        for case (attempt.id, .create(let spec, _)) in cluster[attempt.node].commands {
            return spec
        }
        return nil
    }

    private func requeue(
        _ attempt: FileCluster.Attempt, in cluster: FileCluster, _ outputs: AttemptOutputs
    ) {
        cluster.tell(attempt.node, .container(attempt.id, .killed(because: .requeued(restarts: 4))))
        cluster.end(attempt, code: 143, outputs)
    }

    @Test func `a colleague who waits runs before the job's next round`() throws {
        let cluster = try FileCluster(1)
        let first = try cluster.launch(job(), as: task)
        #expect(rule(of: first, in: cluster) == .inPlaceUntilLimit)
        var other = FileCluster.plain()
        (other.submitter, other.resources.cpuMillis) = ("ben", 1_000)
        cluster.submit(2, other)
        #expect(rule(of: first, in: cluster) == .throughQueue)
        requeue(first, in: cluster, saved)
        cluster.pass(10)
        #expect(cluster.state(2) == .running && cluster.state(1) == .queued)
        try cluster.finish(FileCluster.task(2))
        let next = spec(of: try cluster.successor(of: first), in: cluster)
        #expect(next?.files?.carried == CarriedFiles(saved))
        #expect(next?.environment.last == "SLURM_RESTART_COUNT=4")
    }

    @Test func `a held job waits for its release, and keeps its files past a lost node`() throws {
        let cluster = try FileCluster(3)
        let first = try cluster.launch(job(), as: task)
        try cluster.update(task) { $0.isHeld = true }
        cluster.pass(1)
        #expect(rule(of: first, in: cluster) == .throughQueue)
        requeue(first, in: cluster, saved)
        cluster.pass(20)
        #expect(cluster.state(1) == .queued)
        try cluster.update(task) { $0.isHeld = false }
        let second = try cluster.successor(of: first)
        cluster.tell(second.node, .container(second.id, .vanished("its monitor died")))
        let third = spec(of: try cluster.successor(of: second), in: cluster)
        #expect(third?.files?.carried == CarriedFiles(saved))
        #expect(third?.environment.last == "SLURM_RESTART_COUNT=5")
    }

    @Test func `a job whose files cannot be stored fails, and does not start without them`() throws
    {
        let cluster = try FileCluster(1)
        requeue(try cluster.launch(job(), as: task), in: cluster, AttemptOutputs(failure: "full"))
        cluster.pass(10)
        #expect(cluster.state(1) == .failed && cluster.starts.count == 1)
    }

    @Test func `a job on two nodes starts again, and is told what it lacks`() throws {
        let cluster = try FileCluster.forRanks(2)
        var spec = job()
        spec.ranks = RankSpec(count: 2, hasLauncher: true)
        cluster.submit(1, spec)
        let ranks = try cluster.ranks(2, of: 1)
        cluster.tell(
            ranks[0].node, .container(ranks[0].id, .killed(because: .requeued(restarts: 1))))
        cluster.tell(ranks[0].node, .container(ranks[0].id, .exited(ExitStatus(code: 143))))
        cluster.pass(5) { cluster.wasStopped(ranks[1]) }
        cluster.end(ranks[1], code: 143)
        cluster.pass(2)
        cluster.store(saved, of: ranks[0].id, on: ranks[0].node)
        let next = self.spec(of: try cluster.ranks(2, of: 1, attempt: 2)[0], in: cluster)
        #expect(next?.files?.carried == CarriedFiles(saved))
        #expect(next?.environment.last?.contains("only the first node") == true)
    }
}

import Model
import TestSupport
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

/// No task is lost when a node leaves.
@Suite struct LeaveTests {
    private static func task(_ number: UInt64) -> TaskID {
        TaskID(Wide128(high: 0x0190_0000_0000_7000, low: 1 << 63 | number))
    }

    private static let own = task(31)
    private static let filler = task(32)

    /// A task that fills a whole node.
    private static func spec(_ onPartition: PartitionPolicy, on label: String? = nil) -> TaskSpec {
        var spec = TaskSpec(command: ["sleep", "1000"])
        spec.resources.cpuMillis = 1_000
        spec.constraints = label.map { [$0] } ?? []
        spec.onPartition = onPartition
        return spec
    }

    private func hasLeft(_ pair: JoiningPair) -> Bool {
        if case .accepted? = pair.answer { true } else { false }
    }

    private func container(of task: TaskID, on node: Int, in pair: JoiningPair) -> ContainerID? {
        pair.nodes[node].executor.supervisor.claims().first { $0.task == task }
    }

    /// Makes two busy nodes: the bootstrap node (the only voter) is full, and the second runs a
    /// task.
    private func busyPair(_ onPartition: PartitionPolicy) throws -> JoiningPair {
        var pair = try JoiningPair.working { index, configuration in
            configuration.profile = .local
            if index == 0 { configuration.labels = ["at=here"] }
        }
        let tasks = [
            (LeaveTests.filler, LeaveTests.spec(.rerun, on: "at=here")),
            (LeaveTests.own, LeaveTests.spec(onPartition)),
        ]
        for (task, spec) in tasks {
            pair.tell(0, .request(RequestID(50), .submit(spec, id: task, ack: .copies(2))))
            pair.run(for: .seconds(10))
        }
        return pair
    }

    /// The leaving node's session expires before its release of the task reaches the lock.
    ///
    /// The lock then accepts that release only from a new session of the node.
    @Test(.slow, arguments: [PartitionPolicy.wait, .rerun])
    func `a task released during a partition runs elsewhere once its node has left`(
        onPartition: PartitionPolicy
    ) throws {
        var pair = try busyPair(onPartition)
        let own = try #require(container(of: LeaveTests.own, on: 1, in: pair))
        let filler = try #require(container(of: LeaveTests.filler, on: 0, in: pair))
        pair.isCut = true
        pair.ask(.leave)
        pair.tell(1, .container(own, .exited(ExitStatus(code: 143))))
        pair.run(for: .seconds(20))
        pair.isCut = false
        pair.run(for: .seconds(60))
        #expect(hasLeft(pair))
        pair.tell(0, .container(filler, .exited(ExitStatus(code: 0))))
        pair.run(for: .seconds(60))
        let status = try #require(pair.nodes[0].task(LeaveTests.own))
        #expect(status.state == .running && status.nodeName == "node0")
    }

    // MARK: Tasks that only this node has

    /// Submits a task to the second node, which can't run it or reach its peer.
    private func submitAlone(to pair: inout JoiningPair) {
        let spec = LeaveTests.spec(.rerun, on: "at=here")
        pair.tell(
            1, .request(RequestID(51), .submit(spec, id: LeaveTests.own, ack: .copies(1))))
    }

    private func cutPair() throws -> JoiningPair {
        var pair = try JoiningPair.working { $1.profile = .local }
        pair.isCut = true
        return pair
    }

    private func refusal(in pair: JoiningPair) -> Refusal? {
        if case .refused(let refusal)? = pair.answer { refusal } else { nil }
    }

    @Test func `a node stays until another disk has its tasks`() throws {
        var pair = try cutPair()
        submitAlone(to: &pair)
        pair.ask(.leave)
        pair.run(for: Lifecycle.handoverWait / 3)
        #expect(pair.answer == nil)
        #expect(pair.nodes[0].task(LeaveTests.own) == nil)
        pair.isCut = false
        pair.run(for: Lifecycle.handoverWait / 2)
        #expect(hasLeft(pair))
        #expect(pair.nodes[0].task(LeaveTests.own) != nil)
    }

    @Test(.slow) func `an isolated node with tasks does not leave, and keeps working`()
        throws
    {
        var pair = try cutPair()
        submitAlone(to: &pair)
        pair.ask(.leave)
        pair.run(for: Lifecycle.handoverWait + .seconds(1))
        #expect(refusal(in: pair)?.message.contains("unfinished tasks (1)") == true)
        #expect(pair.nodes[1].lifecycle.phase == .active)
        // The peer now counts as dead, so the refusal is immediate.
        pair.ask(.leave)
        #expect(refusal(in: pair)?.message.contains("unfinished tasks (1)") == true)
        pair.isCut = false
        pair.run(for: .seconds(30))
        #expect(pair.nodes[1].hasLease)
        pair.ask(.leave)
        pair.run(for: .seconds(10))
        #expect(hasLeft(pair))
        #expect(pair.nodes[0].task(LeaveTests.own) != nil)
    }

    /// The bootstrap node is the only voter; the other node has lost the lock's log.
    @Test(.slow) func `a voter without a successor does not leave, and keeps working`() throws {
        var pair = try JoiningPair.working(isSecondPermanentNonVoter: true)
        pair.askBootstrapNode(.leave)
        pair.run(for: Lifecycle.handoverWait)
        #expect(pair.answer == nil)
        pair.run(for: .seconds(60))
        #expect(refusal(in: pair)?.message.contains("taken over its vote") == true)
        #expect(pair.nodes[0].lifecycle.phase == .active)
        pair.run(for: .seconds(30))
        #expect(pair.nodes[0].hasLease)
        let submission = NodeRequest.submit(
            LeaveTests.spec(.rerun), id: LeaveTests.own, ack: .copies(1))
        pair.tell(0, .request(RequestID(52), submission))
        pair.run(for: .seconds(10))
        #expect(pair.nodes[0].task(LeaveTests.own)?.state == .running)
    }

    @Test func `a leaving node's disk does not count as a copy`() {
        var bench = TableBench(seed: 5, count: 3)
        bench.step(1, .handOver)
        bench.submit(1, at: 0, copies: 3)
        bench.settle(rounds: 5)
        #expect(bench.replicas[1].table.record(TableBench.task(1)) != nil)
        #expect(bench.copies[TableBench.task(1)] == 2)
        bench.step(1, .stay)
        bench.submit(2, at: 0, copies: 3)
        bench.settle(rounds: 5)
        #expect(bench.copies[TableBench.task(2)] == 3)
    }

    @Test(.slow) func `an isolated node leaves if it has no tasks`() throws {
        var pair = try cutPair()
        pair.run(for: .seconds(30))
        pair.ask(.leave)
        pair.run(for: .seconds(5))
        #expect(hasLeft(pair))
    }
}

import Model
import TestSupport
import Testing

@testable import Administration
@testable import Cluster
@testable import ClusterHarness
@testable import Content
@testable import Execution
@testable import Lock
@testable import Messaging
@testable import Reports
@testable import Scheduling
@testable import Table

/// Tasks held by an absent node: other nodes still try to claim them, but rarely.
@Suite struct AbsenceTests {
    private static let task = TaskID(Wide128(high: 0x0190_0000_0000_7000, low: 1 << 63 | 31))

    /// If ten absent machines hold forty tasks each, the requests for those tasks must not keep the
    /// lock busy.
    @Test(arguments: [10, 100, 1_000])
    func `all nodes together ask for a task less than once a second`(nodeCount: Int) {
        let perSecond = (0..<nodeCount).reduce(0.0) {
            $0 + Duration.seconds(1) / ClaimDelays.absenceDelay(atPlace: $1)
        }
        #expect(perSecond < 1)
    }

    @Test(.slow)
    func `a dead node's task is rarely requested, and claimed once the node is forgotten`()
        throws
    {
        var pair = try JoiningPair.working { $1.profile = .local }
        // Fill node 0's disk, so that only node 1 can take the task.
        var pressure = MachinePressure(memoryAvailableBytes: 1 << 30, isDiskFull: true)
        pair.tell(0, .pressure(pressure))
        pair.tell(0, .housekeeping)
        var spec = TaskSpec(command: ["sleep", "1000"])
        spec.onPartition = .wait
        pair.tell(
            1, .request(RequestID(50), .submit(spec, id: AbsenceTests.task, ack: .copies(1))))
        pair.run(for: .seconds(10))
        #expect(pair.nodes[0].task(AbsenceTests.task)?.nodeName == "node1")
        pressure.isDiskFull = false
        pair.tell(0, .pressure(pressure))
        pair.tell(0, .housekeeping)
        pair.lose(1)
        pair.run(for: .seconds(60))
        let before = pair.claimCounts[0] ?? 0
        // Without backoff the node would ask forty times.
        pair.run(for: .seconds(200))
        let asked = (pair.claimCounts[0] ?? 0) - before
        #expect((10...21).contains(asked))
        let holder = pair.nodes[1].id
        let record = try #require(pair.nodes[0].table.record(AbsenceTests.task))
        let held = try #require(record.latestAttempt)
        func backoff() -> Duration {
            let node = pair.nodes[0]
            return node.dispatcher.scheduler.delays(node.membership, at: .zero).absenceDelay(
                of: record, heldBy: holder, held.token, node.dispatcher.scheduler.stealer)
        }
        #expect(backoff() > .zero)
        pair.tell(0, .request(RequestID(51), .forget(holder)))
        // Once an operator has forgotten the holder, this node has no backoff for the task,
        // whatever its steal rank.
        #expect(backoff() == .zero)
        pair.run(for: .seconds(15))
        let status = try #require(pair.nodes[0].task(AbsenceTests.task))
        #expect(status.state == .running && status.nodeName == "node0")
    }
    /// Peers may report the dead node as leader until they learn of its successor.
    @Test func `a dead node is not shown as the lock's leader`() throws {
        var pair = try JoiningPair.working { $1.profile = .local }
        let bootstrapNode = pair.nodes[0].id
        /// The bootstrap node's status as the second node shows it, after a peer has named the
        /// bootstrap node as leader.
        func shown(in pair: JoiningPair) throws -> NodeStatus {
            var node = pair.nodes[1]
            node.lock.tracker.assumeLeader(bootstrapNode)
            try #require(node.lock.leader == bootstrapNode)
            return try #require(node.nodes(at: pair.now).first { $0.id == bootstrapNode })
        }
        #expect(try shown(in: pair).isLeader)
        pair.lose(0)
        pair.run(for: .seconds(60))
        let status = try shown(in: pair)
        #expect(status.state == .dead && !status.isLeader)
    }
}

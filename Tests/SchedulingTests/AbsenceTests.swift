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

/// Tasks that wait for a node that is away: the others ask for them all the same, but seldom.
@Suite struct AbsenceTests {
    private static let task = TaskID(Wide128(high: 0x0190_0000_0000_7000, low: 1 << 63 | 31))

    /// A rack of ten machines with forty such tasks each must not keep the lock busy.
    @Test(arguments: [10, 100, 1_000])
    func `all nodes together ask for a task less than once a second`(nodeCount: Int) {
        let perSecond = (0..<nodeCount).reduce(0.0) {
            $0 + Duration.seconds(1) / ClaimDelays.absenceDelay(atPlace: $1)
        }
        #expect(perSecond < 1)
    }

    @Test(.slow)
    func `what waits for a dead node is asked for seldom, and taken once it is forgotten`()
        throws
    {
        var pair = try JoiningPair.working { $1.profile = .local }
        // Only the second one can take it.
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
        // Forty times, if it asked whenever the lock allows it.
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
        // However many nodes come before this one for the task.
        #expect(backoff() == .zero)
        pair.run(for: .seconds(15))
        let status = try #require(pair.nodes[0].task(AbsenceTests.task))
        #expect(status.state == .running && status.nodeName == "node0")
    }
    /// Others may go on naming it until they have heard of the next one.
    @Test func `a dead node is not shown as the lock's leader`() throws {
        var pair = try JoiningPair.working { $1.profile = .local }
        let bootstrapNode = pair.nodes[0].id
        /// As the second node shows the founder after somebody has named it as the leader.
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

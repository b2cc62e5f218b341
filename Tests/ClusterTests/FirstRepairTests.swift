import Gossip
import Model
import Testing

@testable import Cluster
@testable import ClusterHarness
@testable import Messaging
@testable import Table

/// A node that has just joined or started knows when it has its peers' tasks.
@Suite struct FirstRepairTests {
    private func isIncomplete(_ index: Int, in cluster: FileCluster) -> Bool {
        (try? cluster.node(index) { $0.isTableIncomplete(at: cluster.now) }) ?? true
    }

    /// Gives node 0 tasks that no node runs.
    private func fill(_ cluster: FileCluster, _ numbers: ClosedRange<UInt64>) {
        var spec = FileCluster.plain()
        spec.constraints = ["at=nowhere"]
        cluster.insert(numbers, at: 0) { _ in spec }
        cluster.run(for: .seconds(3))
    }

    @Test(arguments: [3, 1_100] as [UInt64], [false, true])
    func `the table is incomplete until the last task has arrived`(count: UInt64, isJoiner: Bool)
        throws
    {
        let cluster = try FileCluster(isJoiner ? 2 : 3, isReadable: true)
        if !isJoiner { cluster.stop(2) }
        fill(cluster, 1...count)
        cluster.loses = { _, receiver, packet in receiver == 2 && packet.contains("records") }
        if isJoiner { try cluster.add() } else { try cluster.start(2) }
        cluster.run(for: FirstRepair.answerWait * 2)
        try #require(cluster.state(count, at: 2) == nil && isIncomplete(2, in: cluster))
        cluster.loses = nil
        cluster.run(for: FirstRepair.progressWait / 2) { !isIncomplete(2, in: cluster) }
        #expect(!isIncomplete(2, in: cluster))
        #expect((1...count).allSatisfy { cluster.state($0, at: 2) != nil })
    }

    @Test func `a joiner does not trust a peer that is new too, and its wait is bounded`() throws {
        let cluster = try FileCluster(1, isReadable: true)
        fill(cluster, 1...3)
        cluster.loses = { sender, _, packet in sender == 0 && packet.contains("table") }
        for _ in 1...2 { try cluster.add() }
        cluster.run(for: FirstRepair.progressWait - .seconds(1))
        #expect(isIncomplete(1, in: cluster) && isIncomplete(2, in: cluster))
        cluster.run(for: .seconds(1))
        #expect(!isIncomplete(1, in: cluster) && !isIncomplete(2, in: cluster))
        cluster.loses = nil
        try cluster.add()
        cluster.run(for: .milliseconds(100))
        #expect(!isIncomplete(3, in: cluster) && cluster.state(3, at: 3) != nil)
    }

    @Test(arguments: [1, 3])
    func `a lone node does not wait, and one without running peers not for long`(count: Int) throws
    {
        let cluster = try FileCluster(count)
        for index in 0..<count { cluster.stop(index) }
        try cluster.start(0)
        #expect(isIncomplete(0, in: cluster) == (count > 1))
        cluster.run(for: FirstRepair.answerWait)
        #expect(!isIncomplete(0, in: cluster))
    }
}

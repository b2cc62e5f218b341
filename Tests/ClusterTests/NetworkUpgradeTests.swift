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

/// Forwarding and outbound networks while a member runs an older release.
@Suite struct NetworkUpgradeTests {
    @Test func `an outbound task is refused until every member is upgraded`() throws {
        let cluster = try Self.cluster(upgradedCount: 1)
        var spec = FileCluster.plain()
        spec.options.network = .outbound
        guard case .refused(let refusal)? = cluster.submit(1, spec) else {
            throw Refusal(.invalid, "the task was not refused")
        }
        #expect(refusal.code == .conflict)
        #expect(try !cluster.node(0) { $0.isOpen(.release3) })
        let upgraded = try FileCluster(2)
        _ = upgraded.submit(1, spec)
        #expect(upgraded.state(1) == .queued)
    }

    @Test func `connections go to tasks on upgraded nodes, and others are refused for good`() throws
    {
        let cluster = try Self.cluster(upgradedCount: 2)
        let targets = try (0..<3).map { index in
            let task = FileCluster.task(UInt64(index + 1))
            _ = try cluster.launch(FileCluster.plain(on: index), as: task)
            cluster.run(for: .seconds(1))
            return try cluster.node(0) { $0.forwardTarget(of: task) }
        }
        #expect(try targets[0].get().peer == nil)
        #expect(try targets[1].get().peer?.name == "node1")
        let refusal = #expect(throws: Refusal.self) { try targets[2].get() }
        #expect(refusal?.code == .conflict)
    }

    /// Makes a cluster of `upgradedCount` current nodes, plus a last one that acts as release
    /// 0.2.0.
    private static func cluster(upgradedCount: Int) throws -> FileCluster {
        let cluster = try FileCluster(upgradedCount)
        _ = try cluster.add(.schedules)
        cluster.run(for: .seconds(8))
        return cluster
    }
}

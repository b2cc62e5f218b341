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

/// Choosing nodes by their names.
@Suite struct NodeConstraintTests {
    private func spec(_ constraints: [String]) -> TaskSpec {
        var spec = FileCluster.plain()
        spec.constraints = constraints
        return spec
    }

    @Test(arguments: [
        (["@node=node1"], 1), (["@node!=node0,node1"], 2),
        (["@node=node0,node2", "@node!=node2"], 0),
    ])
    func `a task runs on the only node that its constraints allow`(constraints: [String], node: Int)
        throws
    {
        let cluster = try FileCluster(3)
        cluster.submit(1, spec(constraints))
        cluster.run(for: .seconds(5))
        #expect(cluster.starts.map(\.node) == [node])
    }

    @Test func `a task for an unknown node waits, and says why`() throws {
        let cluster = try FileCluster(2)
        cluster.submit(1, spec(["@node=node"]))
        cluster.run(for: .seconds(5))
        let why = try cluster.node(0) { $0.why(FileCluster.task(1), at: cluster.now) }
        #expect(why.count { $0.reason.contains("the constraint @node=node") } == 2)
        #expect(cluster.starts.isEmpty)
    }
}

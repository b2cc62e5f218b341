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

/// A program's own exit decides its result, even if the timeout expires while its leftover
/// processes still run.
///
/// Also checks that `AttemptOutputs.marks` is recorded only if all nodes support it.
@Suite struct LeftoverTests {
    @Test(arguments: [true, false])
    func `a timeout that ends only the wait for leftovers fails nothing`(hadExited: Bool) throws {
        let cluster = try FileCluster(2)
        var spec = FileCluster.spec()
        spec.timeout = .seconds(2)
        let (node, id) = try cluster.launch(spec, as: FileCluster.task(1))
        cluster.run(for: .seconds(3))
        #expect(cluster[node].wasTold(id, .stop(nil)))
        if hadExited { cluster.tell(node, .container(id, .exitedBeforeStop)) }
        cluster.tell(node, .container(id, .exited(ExitStatus(code: 0))))
        cluster.store(AttemptOutputs(), of: id, on: node)
        cluster.run(for: .seconds(1))
        #expect(cluster.state(1) == (hadExited ? .complete : .failed))
    }

    @Test func `marks are kept on two nodes`() throws {
        let cluster = try FileCluster(3)
        let (node, id) = try cluster.launch(FileCluster.spec(on: 0), as: FileCluster.task(1))
        var outputs = AttemptOutputs(files: FileCluster.tree(1))
        outputs.marks = FileCluster.tree(2)
        cluster.tell(node, .container(id, .exited(ExitStatus(code: 0))))
        cluster.store(outputs, of: id, on: node)
        cluster.run(for: .seconds(2))
        let shown = try cluster.status(FileCluster.task(1), at: 1).outputs
        #expect(shown.files == outputs.files && shown.marks == outputs.marks)
        #expect(cluster.holders(of: FileCluster.tree(2)).count == 2)
    }
}

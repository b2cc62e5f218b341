import Model
import Testing

@testable import Cluster
@testable import ClusterHarness
@testable import Execution
@testable import Reports
@testable import Scheduling
@testable import Table

/// Tests of nodes on which a submitter's UID belongs to someone else.
@Suite struct UserMismatchTests {
    private static func task(on node: Int? = nil, usesAccount: Bool = true) -> TaskSpec {
        var spec = FileCluster.plain(on: node)
        spec.submitter = "alice"
        spec.account = usesAccount ? UnixAccount(user: 1_001, group: 1_001) : nil
        return spec
    }

    @Test func `a task runs where its UID is its submitter's`() throws {
        let cluster = try FileCluster(2)
        (cluster[0].userNames, cluster[1].userNames) = ([1_001: "bob"], [1_001: "alice"])
        for number in 1...4 as ClosedRange<UInt64> { cluster.submit(number, Self.task()) }
        cluster.pass(10)
        #expect(cluster.starts.map(\.node) == [1, 1, 1, 1])
    }

    @Test func `a task waits until the accounts are repaired, and any node says why`() throws {
        let cluster = try FileCluster(2)
        cluster[0].userNames = [1_001: "bob"]
        cluster.submit(1, Self.task(on: 0))
        cluster.submit(2, Self.task(on: 0, usesAccount: false))
        cluster.pass(10)
        #expect(!cluster.hasStarted(1) && cluster.hasStarted(2))
        let verdicts = try cluster.node(1) { $0.why(FileCluster.task(1), at: cluster.now) }
        #expect(verdicts.contains { $0.reason.contains("UID 1001 belongs to bob") })
        #expect(try cluster.health(at: 1).findings.contains { $0.code == .userMismatch })
        cluster[0].userNames = [1_001: "alice"]
        cluster.pass(20)
        #expect(cluster.hasStarted(1))
        #expect(try cluster.health(at: 1).isHealthy)
    }

    @Test func `a restarted node checks the tasks that it had`() throws {
        let cluster = try FileCluster(1)
        cluster[0].userNames = [1_001: "bob"]
        cluster.submit(1, Self.task())
        try cluster.start(0)
        cluster.pass(30)
        #expect(cluster.starts.isEmpty)
        cluster[0].userNames = [:]
        cluster.pass(20)
        #expect(cluster.hasStarted(1))
    }

    @Test func `a leaver's schedule does not run as the next person with the UID`() throws {
        let cluster = try FileCluster(1)
        cluster[0].userNames = [1_001: "alice"]
        var spec = FileCluster.scheduled("* * * * *", .allow)
        (spec.submitter, spec.account) = ("alice", Self.task().account)
        cluster.add(spec)
        cluster.jump(to: 1)
        try cluster.finish(FileCluster.run(1))
        cluster.pass(15)
        cluster[0].userNames = [1_001: "carol"]
        cluster.jump(to: 2)
        cluster.pass(20)
        #expect(cluster.startedMinutes == [1])
        #expect(try cluster.health().findings.contains { $0.code == .userMismatch })
    }
}

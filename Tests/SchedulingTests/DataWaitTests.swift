import Gossip
import Model
import Testing

@testable import Cluster
@testable import ClusterHarness
@testable import Content
@testable import Messaging
@testable import Reports
@testable import Table

/// A node that lacks a task's data delays its claim by minutes, but only while a node with the data
/// can run the task.
@Suite struct DataWaitTests {
    /// A tree that takes 200 s to fetch.
    private let tree = FileTree(
        digest: FileCluster.tree(1).digest, sizeBytes: 20_000 << 20, entryCount: 1)

    /// A cluster in which only node 0 has the data set, and task 1 uses all of that node's
    /// capacity.
    private func busyCluster(for seconds: Int = 0) throws -> FileCluster {
        let cluster = try FileCluster(3, mutation: .skipsRepair)
        cluster.put(tree, as: "set")
        try #require(try cluster.launch(spec(), as: FileCluster.task(1)).node == 0)
        cluster.pass(seconds)
        return cluster
    }

    private func spec() -> TaskSpec {
        var spec = FileCluster.spec(data: "set")
        spec.resources.cpuMillis = 1_000
        return spec
    }

    /// The seconds until some other node has the data; `nil` if none fetches it in ten minutes.
    private func timeToFetch(in cluster: FileCluster) -> Double? {
        let start = cluster.now
        cluster.pass(600) { cluster.holders(of: tree).count > 1 }
        return cluster.holders(of: tree).count > 1 ? (cluster.now - start).seconds : nil
    }

    @Test(arguments: [5, 60])
    func `nobody fetches while the node with the data is busy for a while`(seconds: Int) throws {
        let cluster = try busyCluster()
        cluster.submit(2, spec())
        cluster.pass(seconds)
        try cluster.finish(FileCluster.task(1))
        cluster.pass(5) { cluster.hasStarted(2) }
        #expect(cluster.hasStarted(2) && cluster.holders(of: tree) == [0])
    }

    @Test func `the wait for a task that goes on ends before a fetch would have`() throws {
        let cluster = try busyCluster()
        cluster.submit(2, spec())
        #expect((90...110).contains(try #require(timeToFetch(in: cluster))))
    }

    @Test func `a node without room for the data waits however busy its holder is`() throws {
        let cluster = try busyCluster(for: 300)
        for index in 1..<3 { cluster.giveDisk(tree.sizeBytes, to: index) }
        cluster.submit(2, spec())
        cluster.pass(400)
        #expect(cluster.holders(of: tree) == [0])
        try cluster.finish(FileCluster.task(1))
        cluster.pass(5) { cluster.hasStarted(2) }
        #expect(cluster.hasStarted(2) && cluster.holders(of: tree) == [0])
    }

    @Test func `nobody waits long for a task that has run for longer than a fetch takes`() throws {
        let cluster = try busyCluster(for: 300)
        cluster.submit(2, spec())
        #expect((3...4).contains(try #require(timeToFetch(in: cluster))))
    }

    @Test(arguments: [false, true])
    func `more work than the node with the data can start spreads at once`(isArray: Bool) throws {
        let cluster = try busyCluster()
        var spec = spec()
        if isArray { spec.array = ArraySpec(indices: MemberIndices(1...4)) }
        for number in 2...(isArray ? 2 : 5) as ClosedRange<UInt64> { cluster.submit(number, spec) }
        #expect((2...4).contains(try #require(timeToFetch(in: cluster))))
    }

    @Test func `an array of short tasks stays with the data`() throws {
        let cluster = try busyCluster(for: 5)
        try cluster.finish(FileCluster.task(1))
        var array = spec()
        array.array = ArraySpec(indices: MemberIndices(1...10))
        cluster.submit(2, array)
        for count in 2...11 {
            cluster.pass(5)
            try #require(cluster.starts.count == count)
            try cluster.finish(cluster.starts[count - 1].id.task)
        }
        #expect(cluster.holders(of: tree) == [0])
    }

    @Test func `nobody waits long for a node that may not run the task`() throws {
        let cluster = try busyCluster()
        var other = spec()
        other.constraints = ["@node!=node0"]
        cluster.submit(2, other)
        #expect((3...4).contains(try #require(timeToFetch(in: cluster))))
    }

    @Test func `the wait ends when the node with the data is drained`() throws {
        let cluster = try busyCluster()
        cluster.submit(2, spec())
        cluster.pass(20)
        _ = cluster.drainReply(0, .start())
        #expect(try #require(timeToFetch(in: cluster)) < 6)
    }
}

import Gossip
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

/// Clusters whose nodes run different releases.
@Suite struct MixedReleaseTests {
    private static let own = SoftwareVersion.text
    private static let previous = Release(version: own).map { "\($0.previous)" } ?? ""
    private static let tooOld = Release(version: own).map { "\($0.previous.previous)" } ?? ""

    private func upgrade(
        _ index: Int, to version: String = Self.own, in cluster: FileCluster,
        finding containers: [AdoptedContainer] = []
    ) throws {
        cluster.stop(index)
        cluster[index].version = version
        try cluster.start(index, finding: containers)
    }

    private func findings(at index: Int, in cluster: FileCluster) throws -> [ClusterHealth.Finding]
    {
        try cluster.node(index) { $0.health(at: cluster.now).findings }
    }

    @Test func `releases compare by number, and a release has all of its versions`() throws {
        let tenth = try #require(Release(version: "0.10.2"))
        #expect(tenth.previous == Release(version: "0.9.0") && tenth.previous < tenth)
        #expect(Release(version: "next") == nil && "\(tenth)" == "0.10.0")
    }

    @Test func `a node advertises the feature level that 0.8.0 asks for`() {
        let metadata = NodeMetadata(
            name: "", version: "", capacity: .zero, labels: [], isEligible: false)
        var level = ByteWriter()
        level.field(7) { $0.varint(9) }
        #expect(Array(metadata.encoded.suffix(level.bytes.count)) == level.bytes)
    }

    @Test func `what a release adds is refused by name until all members have it`() throws {
        let cluster = try FileCluster(3, version: Self.previous)
        func refusal() throws -> String? {
            cluster.pass(10)
            let membership = try cluster.node(0) { $0.membership }
            do throws(Refusal) { try membership.requireUpgrade(to: "fly") } catch {
                return error.message
            }
            return nil
        }
        try upgrade(0, in: cluster)
        let names = "node1 (\(Self.previous)), node2 (\(Self.previous))"
        #expect(try refusal()?.contains(names) == true)
        _ = try cluster.launch(FileCluster.spec(on: 1), as: FileCluster.task(1))
        cluster.stop(2)
        try upgrade(1, in: cluster)
        #expect(try refusal()?.contains("upgrade node node2 ") == true)
        try upgrade(2, in: cluster)
        #expect(try refusal() == nil)
    }

    @Test func `a joiner that is two releases away is refused, from either side`() throws {
        let cluster = try FileCluster(1)
        #expect(try cluster.add(version: Self.tooOld)?.refusal?.message.contains("upgrade") == true)
        #expect(cluster[0].warnings.contains { $0.contains("node1 may not join") })
        #expect(try cluster.add(version: Self.previous)?.refusal == nil)
        #expect(try cluster.node(0) { $0.membership.memberCount } == 2)

        let old = try FileCluster(1, version: Self.tooOld)
        #expect(try old.add()?.refusal?.message.contains("client cluster up") == true)
        #expect(try !old.node(1) { $0.membership.isMember })
    }

    @Test func `one upgraded node is cut off and says why, until all are upgraded`() throws {
        let cluster = try FileCluster(3, version: Self.tooOld)
        let paused = try cluster.work(FileCluster.pausing(on: 0), for: 1)
        let running = try cluster.work(FileCluster.pausing(on: 1), as: 2, for: 1)
        try upgrade(0, in: cluster, finding: [AdoptedContainer(id: paused.id, state: .started)])
        cluster.submit(3, FileCluster.plain())
        cluster.pass(30)
        let found = try findings(at: 0, in: cluster)
        #expect(found.first?.code == .nodeTooOld && found.first?.nodes == ["node1", "node2"])
        #expect(found.filter(\.isFailure).allSatisfy { $0.remedy == Membership.upgradeRemedy })
        #expect(cluster.reply(0, .recoverLock)?.refusal?.message.contains("node1, node2") == true)
        #expect(cluster.state(3, at: 1) == nil && !cluster.hasStarted(3))
        #expect(!cluster.isFrozen(running) && !cluster.wasKilled(running))

        cluster.stop(2)
        try upgrade(1, in: cluster, finding: [AdoptedContainer(id: running.id, state: .started)])
        try upgrade(2, in: cluster)
        cluster.pass(30)
        #expect(try findings(at: 0, in: cluster).isEmpty)
        #expect(cluster.starts.map(\.id.task).sorted() == (1...3).map { FileCluster.task($0) })
        #expect(!cluster.wasKilled(paused) && !cluster.wasKilled(running))
    }

    @Test(arguments: ["0.1.0", tooOld])
    func `a stopped cluster comes up whole, however late its nodes start`(version: String) throws {
        let cluster = try FileCluster(3, version: version)
        for index in 0..<3 { cluster.stop(index) }
        for index in 0..<3 {
            try upgrade(index, in: cluster)
            cluster.pass(30)
            #expect(try !findings(at: 0, in: cluster).contains { $0.code == .nodeTooOld })
            guard index > 0 else { continue }
            _ = try cluster.launch(FileCluster.spec(on: index), as: FileCluster.task(UInt64(index)))
        }
        #expect(try findings(at: 2, in: cluster).isEmpty)
    }

    @Test func `no task is accepted while a peer would pass it on to a refused node`() throws {
        let cluster = try FileCluster(3, version: Self.tooOld)
        try upgrade(0, in: cluster)
        try upgrade(1, to: Self.previous, in: cluster)
        cluster.pass(30)
        #expect(cluster.submit(1, FileCluster.plain())?.refusal?.message.contains("node2") == true)
        try upgrade(1, in: cluster)
        cluster.pass(30)
        _ = try cluster.launch(FileCluster.plain(), as: FileCluster.task(1))
    }

    @Test func `connections go to a task's node, also if that has the previous release`() throws {
        let cluster = try FileCluster(1)
        try cluster.add(version: Self.previous)
        let peers = try (0..<2).map { index in
            let task = FileCluster.task(UInt64(index + 1))
            _ = try cluster.launch(FileCluster.plain(on: index), as: task)
            cluster.run(for: .seconds(1))
            return try cluster.node(0) { $0.forwardTarget(of: task) }.get().peer?.name
        }
        #expect(peers == [nil, "node1"])
    }
}

import Gossip
import Model
import Testing

@testable import Administration
@testable import Cluster
@testable import ClusterHarness
@testable import Content
@testable import Messaging
@testable import Reports
@testable import Table

/// A node that lacks the folder of a volume leaves the task to other nodes.
@Suite struct MissingVolumeTests {
    private func cluster(of count: Int, folderOn owner: Int?) throws -> FileCluster {
        let cluster = try FileCluster(count) { $1.volumesAllowed = ["/data"] }
        for index in 0..<count where index != owner {
            cluster[index].missingVolumes = ["/data/scans"]
        }
        return cluster
    }

    private func spec(members: UInt32? = nil) -> TaskSpec {
        var spec = TaskSpec(command: ["read"])
        spec.volumes = [VolumeMount(source: "/data/scans", target: "/scans", isReadOnly: true)]
        (spec.resources.cpuMillis, spec.restart, spec.attemptsMax) = (1_000, .never, 1)
        spec.array = members.map { ArraySpec(indices: MemberIndices(1...$0)) }
        return spec
    }

    private func creationCounts(_ cluster: FileCluster) -> [Int] {
        cluster.machines.map {
            $0.commands.count { if case .create = $0.command { true } else { false } }
        }
    }

    @Test func `tasks wait for the busy node that has the folder, and use no attempt`() throws {
        let cluster = try cluster(of: 4, folderOn: 2)
        for number in 1...3 as ClosedRange<UInt64> { cluster.submit(number, spec()) }
        for count in 1...3 {
            cluster.pass(30)
            try #require(cluster.starts.map(\.node) == Array(repeating: 2, count: count))
            try cluster.finish(cluster.starts[count - 1].id.task)
        }
        cluster.pass(2)
        #expect((1...3).map { cluster.state($0) } == [.complete, .complete, .complete])
        #expect(creationCounts(cluster).allSatisfy { $0 <= 3 })
    }

    @Test func `a node that has lacked the folder tries it again only after a minute`() throws {
        let cluster = try cluster(of: 3, folderOn: 1)
        cluster.insert(1...60, at: 0) { _ in spec() }
        for count in 1...59 {
            cluster.run(for: .milliseconds(500))
            try #require(cluster.starts.count == count)
            if count < 59 { try cluster.finish(cluster.starts[count - 1].id.task) }
        }
        #expect(creationCounts(cluster) == [1, 59, 1])
        cluster[0].missingVolumes = []
        cluster.submit(61, spec())
        let verdicts = try cluster.node(0) { $0.why(FileCluster.task(61), at: cluster.now) }
        #expect(verdicts.contains { $0.reason.contains("has found a volume of the task missing") })
        cluster.pass(40)
        #expect(cluster.starts.count { $0.node == 0 } == 1)
    }

    @Test(arguments: [false, true])
    func `what a node has lacked holds back no other path or user`(isSamePath: Bool) throws {
        let cluster = try cluster(of: 2, folderOn: 1)
        for number in 1...3 as ClosedRange<UInt64> { cluster.submit(number, spec()) }
        cluster.pass(2)
        try #require(creationCounts(cluster) == [1, 1])
        cluster[0].missingVolumes = []
        var other = spec()
        if isSamePath {
            other.account = UnixAccount(user: 1_000, group: 1_000)
        } else {
            other.volumes[0].source = "/data/other"
        }
        cluster.submit(4, other)
        cluster.pass(2)
        #expect(cluster.starts.filter { $0.node == 0 }.map(\.id.task) == [FileCluster.task(4)])
    }

    @Test func `tasks fail without delay if all lack the folder, and run once one has it`() throws {
        let cluster = try cluster(of: 3, folderOn: nil)
        for number in 1...4 as ClosedRange<UInt64> {
            cluster.submit(number, spec())
            cluster.pass(3)
            #expect(cluster.state(number) == .failed)
        }
        cluster[1].missingVolumes = []
        cluster.submit(5, spec())
        cluster.pass(3)
        #expect(cluster.starts.map(\.node) == [1])
    }

    enum Absence: CaseIterable {
        case drained, down, unmounted

        var words: String {
            switch self {
            case .drained: "is drained"
            case .down: "is dead"
            case .unmounted: "has not mounted /data"
            }
        }
    }

    /// Four nodes, of which node 0 runs no tasks, and node 3 has the folder but is out of service.
    private func cluster(withOwner absence: Absence) throws -> FileCluster {
        let cluster = try FileCluster(4) { index, configuration in
            (configuration.volumesAllowed, configuration.takesTasks) = (["/data"], index > 0)
            if index == 4 { (configuration.name, configuration.volumesAllowed) = ("node3", []) }
        }
        for index in 1...2 { cluster[index].missingVolumes = ["/data/scans"] }
        switch absence {
        case .drained: cluster.drain(3)
        case .down: cluster.stop(3)
        case .unmounted: cluster.tell(3, .faultsChanged([MachineFault(.unmounted, "/data")]))
        }
        cluster.pass(20)
        return cluster
    }

    @Test(arguments: Absence.allCases, [nil, 2] as [UInt32?])
    func `tasks wait for the node with the folder while it is out of service, and say so`(
        absence: Absence, members: UInt32?
    ) throws {
        let cluster = try cluster(withOwner: absence)
        for number in 1...2 as ClosedRange<UInt64> {
            cluster.submit(number, spec(members: members))
            cluster.pass(10)
        }
        #expect(creationCounts(cluster) == [0, 1, 1, 0])
        for index in 0...2 {
            for task in [1, 2].map(FileCluster.task) {
                let wait = try cluster.node(index) { $0.waits(at: cluster.now).wait(of: task) }
                #expect(wait?.reason.contains("waits for node3, which \(absence.words)") == true)
            }
        }
        cluster.pass(70)
        #expect(creationCounts(cluster) == [0, 2, 2, 0])
        switch absence {
        case .drained: cluster.drain(3, .resume)
        case .down: try cluster.start(3)
        case .unmounted: cluster.tell(3, .faultsChanged([]))
        }
        for count in 1...2 * Int(members ?? 1) {
            cluster.pass(20) { cluster.starts.count == count }
            try #require(cluster.starts.map(\.node) == Array(repeating: 3, count: count))
            try cluster.finish(cluster.starts[count - 1].id.task)
        }
        cluster.pass(5)
        #expect(cluster.state(1) == .complete && cluster.state(2) == .complete)
    }

    enum Departure: CaseIterable { case leaves, isEvicted, isReinstalled }

    @Test(arguments: Departure.allCases)
    func `a task fails once the node that it waits for will not return`(departure: Departure)
        throws
    {
        let cluster = try cluster(withOwner: departure == .leaves ? .drained : .down)
        cluster.submit(1, spec())
        cluster.pass(10)
        try #require(cluster.state(1) == .queued)
        switch departure {
        case .leaves: _ = cluster.reply(3, .leave)
        case .isEvicted:
            let key = NodeKey(seed: Array(repeating: 4, count: 32))
            _ = cluster.reply(0, .evict(key.id, isCascading: false))
        case .isReinstalled: try cluster.add()
        }
        cluster.pass(20) { cluster.state(1) == .failed }
        #expect(cluster.state(1) == .failed && cluster.starts.isEmpty)
    }

    @Test func `a task whose root folder is missing waits too`() throws {
        let cluster = try cluster(withOwner: .drained)
        var spec = spec()
        (spec.volumes, spec.rootfs) = ([], .directory("/data/scans"))
        cluster.submit(1, spec)
        cluster.pass(10)
        #expect(cluster.state(1) == .queued && creationCounts(cluster) == [0, 1, 1, 0])
        cluster.drain(3, .resume)
        cluster.pass(10)
        #expect(cluster.starts.map(\.node) == [3])
    }

    @Test func `a node tries an array only once`() throws {
        let cluster = try cluster(of: 3, folderOn: 1)
        cluster.submit(1, spec(members: 6))
        for count in 1...6 {
            cluster.pass(5)
            try #require(cluster.starts.count == count)
            try cluster.finish(cluster.starts[count - 1].id.task)
        }
        cluster.pass(5)
        #expect(cluster.state(1) == .complete && creationCounts(cluster) == [1, 6, 1])
    }

    @Test(arguments: [1, 3, TaskRecord.attemptsMax + 4], [nil, 5] as [UInt32?])
    func `the task fails if all nodes lack the folder`(count: Int, members: UInt32?) throws {
        let cluster = try cluster(of: count, folderOn: nil)
        cluster.submit(1, spec(members: members))
        for _ in 0..<60 where cluster.state(1) != .failed {
            cluster.pass(1)
            for (index, machine) in cluster.machines.enumerated() {
                for case .storeOutputs(let id, _) in machine.blobCommands {
                    cluster.store(AttemptOutputs(), of: id, on: index)
                }
                machine.blobCommands = []
            }
        }
        #expect(cluster.state(1) == .failed && cluster.starts.isEmpty)
        guard members == nil else { return }
        #expect(try cluster.status(FileCluster.task(1), at: 0).attempts.last?.exit?.code == 125)
    }
}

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

/// A node that lacks a task's data delays its claim, so that nodes with the data can claim first.
@Suite struct DataDelayTests {
    private static func tree(_ number: UInt8, mebibytes: UInt64 = 2_048) -> FileTree {
        var tree = FileCluster.tree(number)
        tree.sizeBytes = mebibytes << 20
        return tree
    }

    /// A spec with `tree` as its inputs; the default `cpuMillis` fills a whole node.
    private func spec(_ tree: FileTree, cpuMillis: UInt32 = 1_000, samples: [UInt32]? = nil)
        -> TaskSpec
    {
        var spec = FileCluster.spec(inputs: tree)
        spec.resources.cpuMillis = cpuMillis
        spec.sketches = samples.map { [TreeSketch(tree: tree.digest, samples: $0)] } ?? []
        return spec
    }

    /// A cluster in which only node 0, which takes no tasks, has the trees.
    private func cluster(workers: Int, _ trees: FileTree...) throws -> FileCluster {
        let cluster = try FileCluster(1 + workers, mutation: .skipsRepair) {
            $1.takesTasks = $0 > 0
        }
        for tree in trees { cluster.put(tree, on: 0) }
        return cluster
    }

    /// Submits a task, and returns the seconds until it starts and the node that runs it.
    private func start(_ number: UInt64, _ spec: TaskSpec, in cluster: FileCluster) throws -> (
        seconds: Double, node: Int
    ) {
        let begin = cluster.now
        cluster.submit(number, spec)
        cluster.run(for: .seconds(30)) { cluster.hasStarted(number) }
        let start = try #require(cluster.starts.first { $0.id.task == FileCluster.task(number) })
        return ((cluster.now - begin).seconds, start.node)
    }

    private func finish(_ start: (node: Int, id: ContainerID), in cluster: FileCluster) {
        cluster.tell(start.node, .container(start.id, .exited(ExitStatus(code: 0))))
        cluster.store(AttemptOutputs(), of: start.id, on: start.node)
    }

    @Test(
        arguments: [(15, 0), (100, 1), (200, 2), (2_048, 3), (UInt64.max >> 20, 3)]
            as [(UInt64, Double)])
    func `the delay grows with the missing bytes, up to a bound`(mebibytes: UInt64, delay: Double)
        throws
    {
        let tree = Self.tree(1, mebibytes: mebibytes)
        let seconds = try start(1, spec(tree), in: try cluster(workers: 2, tree)).seconds
        #expect((delay..<delay + 0.14).contains(seconds))
    }

    @Test func `the node with the data takes the tasks at once, although others are idle`() throws {
        let tree = Self.tree(1)
        let cluster = try cluster(workers: 3, tree)
        cluster.put(tree, on: 2)
        for number in 1...5 as ClosedRange<UInt64> {
            let start = try start(number, spec(tree, cpuMillis: 200), in: cluster)
            #expect(start.node == 2 && start.seconds < 0.2)
        }
        let overflow = try start(6, spec(tree, cpuMillis: 200), in: cluster)
        #expect(overflow.node != 2 && overflow.seconds >= 3)
    }

    @Test func `the only node that can run a task does not wait`() throws {
        let tree = Self.tree(1)
        #expect(try start(1, spec(tree), in: try cluster(workers: 1, tree)).seconds < 0.2)
        var pinned = spec(tree)
        pinned.constraints = ["node=2"]
        #expect(try start(1, pinned, in: try cluster(workers: 2, tree)).seconds < 0.2)
    }

    @Test func `under a backlog a free core does not idle`() throws {
        let (first, second) = (Self.tree(1, mebibytes: 1), Self.tree(2))
        let cluster = try cluster(workers: 2, first, second)
        for number in 1...2 as ClosedRange<UInt64> {
            _ = try start(number, spec(first), in: cluster)
        }
        cluster.submit(3, spec(second))
        cluster.run(for: .seconds(4))
        finish(cluster.starts[0], in: cluster)
        cluster.run(for: .milliseconds(200))
        #expect(cluster.hasStarted(3))
    }

    @Test(arguments: [(8, 0.0), (4, 1.0), (0, 2.0)], [true, false])
    func `another version of a tree counts by the samples that it shares`(
        row: (shared: Int, delay: Double), isStoredFirst: Bool
    ) throws {
        let (old, new) = (Self.tree(1, mebibytes: 200), Self.tree(2, mebibytes: 200))
        let cluster = try cluster(workers: 2, old, new)
        var earlier = spec(old, samples: Array(0..<8))
        earlier.constraints = ["node=9"]
        if isStoredFirst { cluster.put(old, on: 2) }
        cluster.submit(1, earlier)
        cluster.run(for: .seconds(1))
        if !isStoredFirst { cluster.put(old, on: 2) }
        let samples = (0..<8).map { UInt32($0 < row.shared ? $0 : 100 + $0) }
        let start = try start(2, spec(new, samples: samples), in: cluster)
        #expect((row.delay..<row.delay + 0.14).contains(start.seconds))
        #expect(start.node == 2 || row.shared == 0)
    }

    @Test func `a tree that is gone counts no more`() {
        var samples = StoredSamples()
        let sketches = [[1, 2], [2, 3]].enumerated().map {
            TreeSketch(tree: Self.tree(UInt8($0)).digest, samples: $1.map(UInt32.init))
        }
        for sketch in sketches + sketches { samples.add(sketch) }
        samples.remove(sketches[0].tree)
        #expect(sketches.map(samples.missingShare) == [0.5, 0])
    }

    @Test func `a retry needs no sketch`() throws {
        let tree = Self.tree(1)
        let cluster = try cluster(workers: 0, tree)
        cluster.submit(1, spec(tree, samples: [1]))
        #expect(cluster.submit(1, spec(tree))?.copies == 1)
        #expect(try cluster.node(0) { $0.spec(of: FileCluster.task(1))?.sketches.count } == 1)
    }

    @Test func `a task goes to the outputs of its parent`() throws {
        let cluster = try cluster(workers: 4)
        let parent = try cluster.launch(FileCluster.spec(), as: FileCluster.task(1))
        cluster.tell(parent.node, .container(parent.id, .exited(ExitStatus(code: 0))))
        cluster.store(AttemptOutputs(files: Self.tree(1)), of: parent.id, on: parent.node)
        cluster.run(for: .seconds(1))
        let holders = cluster.holders(of: Self.tree(1))
        let child = FileCluster.plain(after: [
            Dependency(on: FileCluster.task(1), .success, upload: "")
        ])
        for number in 2...9 as ClosedRange<UInt64> {
            #expect(holders.contains(try start(number, child, in: cluster).node))
        }
        #expect(holders.count == 2)
    }

    @Test func `a large image counts until the node has it`() throws {
        let cluster = try cluster(workers: 2)
        let (name, digest) = (try #require(ImageName("big:1")), Self.tree(9).digest)
        _ = cluster.reply(0, .nameImage(name, digest, sizeBytes: 1 << 30, by: nil))
        cluster.run(for: .seconds(2))
        cluster.tell(2, .image(.stock(digest, .complete)))
        var spec = FileCluster.plain()
        spec.rootfs = .image(name, nil)
        for number in 1...8 as ClosedRange<UInt64> {
            cluster.submit(number, spec)
            cluster.run(for: .milliseconds(500))
        }
        #expect(try cluster.node(2) { $0.executor.supervisor.claims().count } == 8)
    }

    /// Each array member runs for only a second.
    ///
    /// So with `parallelMax` 2, each leaves the queue before the steal delay of a node without the
    /// data has passed. The array must spread anyway.
    @Test(arguments: [(parallelMax: 1, spreads: false), (2, true), (4_096, true)])
    func `an array spreads when the nodes with its data do not keep up`(
        parallelMax: Int, spreads: Bool
    ) throws {
        let tree = Self.tree(1)
        let cluster = try cluster(workers: 3, tree)
        cluster.put(tree, on: 2)
        var array = spec(tree)
        array.array = ArraySpec(indices: MemberIndices(1...100))
        array.array?.parallelMax = parallelMax
        cluster.submit(1, array)
        var finished: Set<ContainerID> = []
        for second in 1...8 {
            cluster.run(for: .seconds(1))
            if second == 2 { #expect(Set(cluster.starts.map(\.node)) == [2]) }
            for start in cluster.starts where finished.insert(start.id).inserted {
                finish(start, in: cluster)
            }
        }
        let nodes = Set(cluster.starts.map(\.node))
        #expect(finished.count >= 8 && nodes.count >= (spreads ? min(parallelMax, 3) : 1))
        #expect(spreads || nodes == [2])
    }
}

import Gossip
import Model
import NodeInspection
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

/// Submitting a task with files, and getting its inputs to the node that runs it.
@Suite struct TaskInputTests {
    private let inputs = FileCluster.tree(1)
    private let task = FileCluster.task(1)

    private func submission(on node: Int? = nil, ack: UInt32 = 2) -> NodeRequest {
        .submit(FileCluster.spec(inputs: inputs, on: node), id: task, ack: .copies(ack))
    }

    @Test(arguments: [nil, NodeMutation.acknowledgesBeforeCopy])
    func `inputs are on as many disks as the acknowledgement says`(mutation: NodeMutation?) throws {
        let cluster = try FileCluster(3, mutation: mutation)
        #expect(cluster.reply(0, submission())?.refusal?.message.contains("upload") == true)
        cluster.put(inputs, on: 0)
        let begin = cluster.now
        #expect(cluster.reply(0, submission(on: 0))?.copies ?? 0 >= 2)
        #expect(cluster.now - begin < .milliseconds(100))
        #expect(cluster.holders(of: inputs).count == (mutation == nil ? 2 : 1))
        // Resubmitting the task, even to a node without the inputs, needs no new upload.
        let other = try #require((1...2).first { !cluster.holders(of: inputs).contains($0) })
        #expect(
            cluster.reply(other, submission(on: 0))?.copies == cluster.holders(of: inputs).count)
    }

    @Test func `a task enters the table after the wait, which reports the smaller count`() throws {
        let cluster = try FileCluster(2)
        cluster[1].stallsFetches = true
        cluster.put(inputs, on: 0)
        let request = cluster.ask(0, submission())
        // While the peer's download makes progress, the submission keeps waiting for that copy.
        for second in 1...8 {
            cluster.tell(1, .blobs(.progress(.tree(inputs.digest), receivedBytes: UInt64(second))))
            cluster.run(for: .seconds(1))
        }
        #expect(
            try cluster.node(0) {
                $0.task(task) == nil && $0.content.trees.copies.copiedBytes(of: inputs.digest) == 8
            })
        cluster.run(for: FileCluster.timing.copyStall)
        #expect(cluster.replies[request]?.copies == 1)
    }

    @Test(arguments: ["full", "stalled", "stopped"])
    func `another peer takes the copy when the first one fails`(fault: String) throws {
        let cluster = try FileCluster(3)
        let ids = try (0..<3).map { try cluster.node($0) { $0.id } }
        let first = Rendezvous.ranked(Array(ids[1...]), for: inputs.digest)[0] == ids[1] ? 1 : 2
        if fault == "full" { cluster[first].storeFailure = "no space" }
        if fault == "stalled" { cluster[first].stallsFetches = true }
        if fault == "stopped" { cluster.stop(first) }
        cluster.put(inputs, on: 0)
        #expect(cluster.reply(0, .copyTree(inputs.digest, ack: .copies(2)))?.copies == 2)
        #expect(cluster.holders(of: inputs) == [0, 3 - first])
    }

    @Test(arguments: [TreeSketch.sizeBytesMin - 1, TreeSketch.sizeBytesMin])
    func `large uploads go to one peer, and small ones spread`(diskBytes: UInt64) throws {
        let cluster = try FileCluster(5)
        let holders = (1...12).map(FileCluster.tree).map { tree in
            let stored = StoredTree(digest: tree.digest, diskBytes: diskBytes, serial: 1)
            cluster[0].trees.insert(tree.digest)
            cluster.tell(0, .blobs(.stored(stored)))
            #expect(cluster.reply(0, .copyTree(tree.digest, ack: .copies(2)))?.copies == 2)
            return cluster.holders(of: tree)
        }
        #expect((Set(holders).count == 1) == (diskBytes == TreeSketch.sizeBytesMin))
    }

    @Test func `a task waits for a holder that reboots, and says why`() throws {
        let cluster = try FileCluster(3)
        cluster.put(inputs, on: 2)
        cluster[0].stallsFetches = true
        _ = cluster.reply(2, submission(on: 0, ack: 1))
        cluster.run(for: .seconds(1))
        cluster.stop(2)
        cluster[0].stallsFetches = false
        cluster.tell(0, .blobs(.fetched(.tree(inputs.digest), .peerFailed("connection reset"))))
        cluster.run(for: .seconds(12))
        #expect(
            try cluster.status(task, at: 1).attempts.first?.reason.contains("input files") == true)
        let why = try cluster.node(1) { $0.why(task, at: cluster.now) }
        #expect(why.contains { $0.reason.contains("could not fetch the task's input files") })
        try cluster.start(2)
        cluster.run(for: .seconds(30)) { !cluster.starts.isEmpty }
        #expect(cluster.starts.map(\.node) == [0] && cluster.holders(of: inputs).contains(0))
    }

    @Test(arguments: [nil, "no space left"])
    func `a task fails when its inputs can't be fetched for too long`(failure: String?) throws {
        let cluster = try FileCluster(2)
        cluster.put(inputs, on: 0)
        cluster[1].storeFailure = failure
        if failure == nil { cluster[0].trees = [] }
        var spec = FileCluster.spec(inputs: inputs, on: 1)
        spec.restart = .always
        _ = cluster.reply(0, .submit(spec, id: task, ack: .copies(1)))
        cluster.run(for: FileCluster.timing.inputsWait)
        #expect(try !cluster.status(task, at: 0).state.isTerminal)
        cluster.run(for: .seconds(10))
        let status = try cluster.status(task, at: 0)
        #expect(status.state == .failed && !status.isUnconfirmed && cluster.starts.isEmpty)
        #expect(status.reason.contains(failure ?? FetchQueue.noHolder))
    }

    @Test func `attempts that did not know of each other do not shorten the wait`() throws {
        let cluster = try FileCluster(3, isReadable: true) { $1.takesTasks = $0 > 0 }
        cluster.put(inputs, on: 0)
        cluster[0].trees = []
        let wait = FileCluster.timing.inputsWait
        let end = cluster.now + wait
        _ = cluster.reply(0, .submit(FileCluster.spec(inputs: inputs), id: task, ack: .copies(1)))
        cluster.run(for: .milliseconds(500))
        // Drop table messages, so that each node sees only its own failed attempts when doubling
        // its backoff.
        cluster.loses = { _, _, packet in packet.hasPrefix("table") }
        cluster.run(for: .seconds(14))
        cluster.loses = nil
        let rest: Duration = end - cluster.now
        cluster.run(for: rest - .seconds(1))
        let status = try cluster.status(task, at: 1)
        #expect(status.attempts.count > 5, "five backoffs in a row would add up to the wait")
        #expect(!status.state.isTerminal)
        cluster.run(for: wait * 3)
        #expect(try cluster.status(task, at: 1).state == .failed)
    }

    @Test func `large inputs get more time to be unpacked, and a cancel interrupts that`() throws {
        var rig = try NodeRig()
        let large = FileTree(digest: inputs.digest, sizeBytes: 400 << 20, entryCount: 10_000)
        rig.step(.blobs(.stored(StoredTree(digest: large.digest, diskBytes: 1, serial: 1))))
        let created = rig.submit(FileCluster.spec(inputs: large), id: task)
        let id = try #require(created)
        rig.run(for: ContainerSupervisor.creationTimeMax + .seconds(190))
        #expect(rig.node.task(task)?.attempts.map(\.phase) == [.claimed])
        _ = rig.ask(.cancel(task))
        #expect(rig.wasTold(id, .kill))
    }

    @Test func `a container waits for both its image and its inputs`() throws {
        var waits = CreationWaits()
        let (image, id) = (ImageBench.digest([7]), ContainerID(task: task, token: .zero))
        var spec = FileCluster.spec(inputs: inputs)
        spec.rootfs = .image(try #require(ImageName("app")), image)
        let empty = TreeRetention(timing: FileCluster.timing)
        var stored = empty
        let tree = StoredTree(digest: inputs.digest, diskBytes: 1, serial: 1)
        _ = stored.add(tree, isNamed: true, at: Instant(nanoseconds: 0))
        #expect(waits.add(id, for: spec, empty).count == 2)
        #expect(waits.arrived(.tree(inputs.digest), stored).ready.isEmpty)
        #expect(waits.arrived(.image(image), stored).ready == [id])
        // If the input tree is lost while the image is being fetched, the tree is requested again.
        _ = waits.add(id, for: spec, stored)
        let afterLoss = waits.arrived(.image(image), empty)
        #expect(afterLoss.ready.isEmpty && afterLoss.requests.count == 1)
        #expect(waits.arrived(.tree(inputs.digest), stored).ready == [id])
        _ = waits.add(id, for: spec, empty)
        #expect(waits.failed(.image(image)) == [id])
        #expect(waits.arrived(.tree(inputs.digest), stored).ready.isEmpty)
    }
}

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

/// Finding, repairing and dropping file trees.
@Suite struct TreeKeepingTests {
    private let timing = FileCluster.timing
    private let inputs = FileCluster.tree(1)

    /// Submits a task that no node can run, so its inputs stay pinned.
    private func pin(_ tree: FileTree, at node: Int, in cluster: FileCluster, ack: UInt32 = 2) {
        cluster.put(tree, on: node)
        let spec = FileCluster.spec(inputs: tree, on: 99)
        _ = cluster.reply(node, .submit(spec, id: nil, ack: .copies(ack)))
    }

    /// Runs a task on node 0 to its end, and fetches its outputs.
    private func finish(
        _ number: UInt64, inputs: FileTree?, outputs: FileTree, in cluster: FileCluster
    ) throws {
        if let inputs { cluster.put(inputs, on: 0) }
        let spec = FileCluster.spec(inputs: inputs, on: 0)
        let id = try cluster.launch(spec, as: FileCluster.task(number)).id
        cluster.tell(0, .container(id, .exited(ExitStatus(code: 0))))
        cluster.store(AttemptOutputs(files: outputs), of: id, on: 0)
        cluster.fetch(outputs, of: id.task)
        cluster.run(for: .seconds(1))
    }

    @Test(arguments: [nil, NodeMutation.skipsRepair])
    func `a tree gets another copy when a holder dies`(mutation: NodeMutation?) throws {
        let cluster = try FileCluster(3, mutation: mutation)
        pin(inputs, at: 0, in: cluster)
        cluster.stop(0)
        cluster.run(for: .seconds(15))
        #expect(cluster.holders(of: inputs).count == (mutation == nil ? 2 : 1))
    }

    @Test(arguments: [true, false])
    func `a tree that a holder has lost is copied again`(isReported: Bool) throws {
        let cluster = try FileCluster(2)
        pin(inputs, at: 0, in: cluster)
        cluster.run(for: .seconds(3))
        cluster[1].trees = []
        if isReported {
            cluster.tell(1, .blobs(.lost([inputs.digest])))
        } else {
            try cluster.start(1)
        }
        cluster.run(for: isReported ? .seconds(1) : timing.auditInterval + .seconds(3))
        #expect(cluster.holders(of: inputs) == [0, 1])
    }

    @Test func `a first peer gets copies, and further members and restarts move nothing`() throws {
        let cluster = try FileCluster(1)
        let trees = (1...12).map(FileCluster.tree)
        for tree in trees { pin(tree, at: 0, in: cluster) }
        try cluster.add()
        cluster.run(for: .seconds(5))
        for _ in 0..<3 { try cluster.add() }
        try cluster.start(0)
        cluster.run(for: .seconds(8))
        #expect(trees.allSatisfy { cluster.holders(of: $0) == [0, 1] })
    }

    @Test(arguments: [nil, "no space left"])
    func `a node leaves only when the inputs of unfinished tasks are elsewhere`(failure: String?)
        throws
    {
        let cluster = try FileCluster(2)
        cluster[0].storeFailure = failure
        pin(inputs, at: 1, in: cluster, ack: 1)
        let reply = try #require(cluster.reply(1, .leave))
        #expect(reply.refusal?.code == (failure == nil ? nil : .conflict))
        #expect(cluster[0].trees.contains(inputs.digest) == (failure == nil))
    }

    @Test(arguments: [nil, NodeMutation.dropsNamedTrees])
    func `unreferenced trees go after a grace period that storing them restarts`(
        mutation: NodeMutation?
    ) throws {
        let cluster = try FileCluster(1, mutation: mutation)
        let (early, again) = (FileCluster.tree(2), FileCluster.tree(3))
        pin(inputs, at: 0, in: cluster)
        for tree in [early, again] { cluster.put(tree, on: 0) }
        cluster.run(for: timing.unnamedGrace - .seconds(1))
        #expect(cluster[0].trees.count == 3)
        cluster.put(again, on: 0)
        cluster.run(for: timing.evictionGrace)
        #expect(cluster[0].trees == Set([again.digest] + (mutation == nil ? [inputs.digest] : [])))
        try cluster.start(0)
        cluster.run(for: timing.unnamedGrace - .seconds(1))
        #expect(cluster[0].trees.contains(again.digest))
        cluster.run(for: timing.evictionGrace)
        #expect(!cluster[0].trees.contains(again.digest))
    }

    @Test func `a node that is cut off drops nothing`() throws {
        let cluster = try FileCluster(3)
        cluster.put(inputs, on: 0)
        for index in 1...2 { cluster.stop(index) }
        cluster.run(for: timing.unnamedGrace * 2)
        for index in 1...2 { try cluster.start(index) }
        cluster.run(for: timing.evictionGrace - .seconds(1))
        #expect(cluster.holders(of: inputs) == [0])
        cluster.run(for: .seconds(20))
        #expect(cluster.holders(of: inputs).isEmpty)
    }

    @Test func `a full store drops unused trees, then inputs, then the oldest outputs`() throws {
        let cluster = try FileCluster(1)
        let order = (2...5).map(FileCluster.tree)
        pin(inputs, at: 0, in: cluster)
        try finish(1, inputs: nil, outputs: order[2], in: cluster)
        try finish(2, inputs: order[1], outputs: order[3], in: cluster)
        cluster.put(order[0], on: 0)
        cluster.run(for: timing.evictionGrace)
        for count in 1...5 {
            // In each round, the store is over budget by one tree.
            cluster.tell(0, .blobs(.usage(usedBytes: 100, budgetBytes: 100)))
            cluster.run(for: timing.repairDelay)
            cluster.tell(0, .blobs(.usage(usedBytes: 0, budgetBytes: 100)))
            cluster.run(for: .seconds(3))
            #expect(cluster[0].trees == Set(([inputs] + order.dropFirst(count)).map(\.digest)))
        }
    }

    @Test func `repair does not bring back what was evicted`() throws {
        let cluster = try FileCluster(2)
        try finish(1, inputs: nil, outputs: inputs, in: cluster)
        cluster.run(for: timing.evictionGrace)
        cluster.tell(1, .blobs(.usage(usedBytes: 100, budgetBytes: 100)))
        cluster.run(for: timing.repairDelay)
        cluster.tell(1, .blobs(.usage(usedBytes: 0, budgetBytes: 100)))
        cluster.run(for: timing.auditInterval + .seconds(5))
        #expect(cluster.holders(of: inputs) == [0])
        cluster.tell(1, .blobs(.usage(usedBytes: 0, budgetBytes: 1_000)))
        cluster.run(for: timing.auditInterval + .seconds(5))
        #expect(cluster.holders(of: inputs) == [0, 1])
    }

    @Test(arguments: [nil, 70])
    func `a search asks every peer once, in bounded waves, without waiting`(holder: Int?) throws {
        var searches = TreeSearches()
        let (peers, now) = ((0..<100).map(ImageBench.id), Instant(nanoseconds: 0))
        var actions = searches.start(
            1, for: .fetch(tried: []), [(inputs.digest, [peers[0]])], peers: peers, at: now)
        var asked: [NodeID] = []
        var found: [NodeID]?
        while !actions.isEmpty {
            switch actions.removeFirst() {
            case .common(.gossip(.send(_, let peer, _))):
                asked.append(peer)
                let held = peer == holder.map(ImageBench.id) ? [inputs.digest] : []
                actions += searches.answered(
                    1, by: peer, holding: held, isLeaving: false, peers: peers, at: now)
                #expect(actions.count <= TreeSearches.waveSize + 1)
            case .trees(.found(let findings)): found = findings.holders[inputs.digest] ?? []
            default: break
            }
        }
        #expect(found == (holder.map { [ImageBench.id($0)] } ?? []))
        #expect(asked.first == peers[0] && Set(asked).count == asked.count)
        #expect(holder != nil || asked.count == peers.count)
    }

    @Test func `every message is read as it was written`() throws {
        let container = ContainerID(task: FileCluster.task(1), token: .zero)
        let messages: [BlobMessage] = [
            .query(1, [inputs.digest]), .storedTrees(2, [], isLeaving: true),
            .keep(3, BlobMessage.KeepRequest(tree: inputs.digest, diskBytes: 9, isUrgent: true)),
            .kept(4, .interrupted, receivedBytes: 5),
            .snapshotQuery(SnapshotID(5), container, path: "a"),
            .lendQuery(SnapshotID(5), container, path: nil), .snapshotAnswer(SnapshotID(6), nil),
            .storeQuery(9),
            .storeAnswer(
                9, StoreUse(usedBytes: 1, unfetchedBytes: 2, budgetBytes: 3, freeBytes: 4)),
            .snapshotAnswer(SnapshotID(7), .success(inputs)),
            .snapshotAnswer(SnapshotID(8), .failure(Refusal(.notFound, "no such file"))),
        ]
        #expect(try messages.map { try BlobMessage(decoding: $0.encoded) } == messages)
    }
}

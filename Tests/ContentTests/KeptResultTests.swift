import Gossip
import Model
import Testing

@testable import Cluster
@testable import ClusterHarness
@testable import Content
@testable import Messaging
@testable import Reports
@testable import Table

/// How a nearly full blob store treats results that nobody has fetched.
@Suite struct KeptResultTests {
    private let timing = FileCluster.timing
    /// A time longer than any delay before a result is removed.
    private let patience: Duration = .seconds(40)

    private func task(_ number: UInt64) -> TaskID { FileCluster.task(number) }

    private func numbers(on index: Int, in cluster: FileCluster) -> [UInt8] {
        (0...255).filter { cluster[index].trees.contains(FileCluster.tree($0).digest) }
    }

    private func findings(at index: Int, in cluster: FileCluster) throws -> [String] {
        try cluster.node(index) { $0.health(at: cluster.now).findings.map(\.code.rawValue) }
    }

    @Test(arguments: [nil, NodeMutation.evictsUnfetchedResults])
    func `fetched results are evicted, and a pinned input evicts no result`(
        mutation: NodeMutation?
    ) throws {
        let cluster = try FileCluster(1, mutation: mutation)
        cluster.giveDisk(4_000, to: 0)
        try cluster.leave(1, bytes: 30)
        for number in 2...21 as ClosedRange<UInt8> {
            cluster.fetch(try cluster.leave(number), of: task(UInt64(number)))
        }
        cluster.run(for: patience)
        #expect(numbers(on: 0, in: cluster).contains(1) == (mutation == nil))
        #expect(
            !numbers(on: 0, in: cluster).contains(2) && numbers(on: 0, in: cluster).contains(21))
        let input = FileCluster.tree(100)
        cluster.sizes[input.digest] = 1_000
        cluster.put(input, on: 0)
        _ = cluster.reply(
            0, .submit(FileCluster.spec(inputs: input, on: 9), id: nil, ack: .copies(1)))
        try cluster.leave(22, bytes: 30)
        cluster.run(for: patience)
        #expect(numbers(on: 0, in: cluster) == (mutation == nil ? [1, 22, 100] : [100]))
    }

    @Test func `results count against the disk, and go largest first after a warning`() throws {
        let cluster = try FileCluster(1)
        cluster.giveDisk(4_000, to: 0)
        for (number, bytes) in [(1, 800), (2, 1_500), (3, 700)] as [(UInt8, UInt64)] {
            try cluster.leave(number, bytes: bytes)
        }
        cluster.run(for: patience)
        #expect(try !findings(at: 0, in: cluster).contains("results_at_risk"))
        #expect(
            cluster[0].blobCommands.last { if case .exempt = $0 { true } else { false } }
                == .exempt(bytes: 3_000))
        try cluster.leave(4, bytes: 300)
        cluster.run(for: patience)
        #expect(try findings(at: 0, in: cluster).contains("results_at_risk"))
        #expect(numbers(on: 0, in: cluster) == [1, 2, 3, 4])
        try cluster.leave(5, bytes: 300)
        cluster.run(for: patience)
        #expect(numbers(on: 0, in: cluster) == [1, 3, 4, 5])
        try cluster.start(0)
        let keeping = try cluster.status(task(2), at: 0).keeping
        #expect(
            keeping.summary.tally.fate == .removed && keeping.summary.removal?.cause == .fullDisk)
        #expect(cluster[0].warnings.count { $0.contains("\(task(2))") && $0.contains("disk") } == 1)
    }

    @Test func `an explicit budget applies to results too`() throws {
        let cluster = try FileCluster(1)
        cluster.giveDisk(100_000, budget: 1_000, to: 0)
        for (number, bytes) in [(1, 300), (2, 400), (3, 290)] as [(UInt8, UInt64)] {
            try cluster.leave(number, bytes: bytes)
        }
        cluster.run(for: patience)
        #expect(numbers(on: 0, in: cluster) == [1, 2, 3])
        try cluster.leave(4)
        cluster.run(for: patience)
        #expect(numbers(on: 0, in: cluster) == [1, 3, 4])
        #expect(try cluster.status(task(2), at: 0).keeping.summary.removal?.cause == .filesMax)
    }

    @Test func `no result is evicted for a brief shortage, or in vain`() throws {
        let cluster = try FileCluster(1)
        cluster.giveDisk(4_000, to: 0)
        try cluster.leave(1, bytes: 40)
        cluster.run(for: patience)
        for _ in 0..<3 {
            cluster.giveDisk(4_000, free: 120, to: 0)
            cluster.run(for: timing.shortageWait - .seconds(1))
            cluster.giveDisk(4_000, to: 0)
            cluster.run(for: .seconds(3))
        }
        cluster.giveDisk(4_000, free: 0, to: 0)
        cluster.run(for: patience)
        #expect(try numbers(on: 0, in: cluster) == [1] && cluster.fate(of: task(1)) == .unfetched)
        cluster.giveDisk(4_000, free: 120, to: 0)
        cluster.run(for: patience)
        #expect(numbers(on: 0, in: cluster).isEmpty)
    }

    @Test func `a running task's input evicts no result, even on a full disk`() throws {
        let cluster = try FileCluster(1)
        cluster.giveDisk(1_000, to: 0)
        try cluster.leave(1, bytes: 400)
        let input = FileCluster.tree(2)
        cluster.sizes[input.digest] = 260
        cluster.put(input, on: 0)
        _ = try cluster.launch(FileCluster.spec(inputs: input), as: task(2))
        // The unpacked input takes space too.
        cluster.giveDisk(1_000, free: 740, to: 0)
        cluster.run(for: patience)
        #expect(numbers(on: 0, in: cluster) == [1, 2])
    }

    @Test func `spare copies go first, and a last one moves to a node with room`() throws {
        let cluster = try FileCluster(2)
        let shared = try cluster.leave(1, bytes: 300)
        cluster[1].storeFailure = "no space left"
        let alone = try cluster.leave(2, bytes: 600)
        cluster.run(for: patience)
        cluster.giveDisk(1_200, free: 1_050, to: 0)
        cluster.run(for: patience)
        #expect(cluster.holders(of: shared) == [1] && cluster.holders(of: alone) == [0])
        cluster[1].storeFailure = nil
        cluster.giveDisk(1_200, free: 700, to: 0)
        cluster.run(for: patience)
        #expect(cluster[1].trees.contains(shared.digest) && cluster.holders(of: alone) == [1])
        #expect(try [1, 2].allSatisfy { try cluster.fate(of: task($0), at: 1) == .unfetched })
    }

    @Test(arguments: [nil, NodeMutation.dropsPromisedResults])
    func `of two nodes that are short at once, only one drops its copy`(mutation: NodeMutation?)
        throws
    {
        let cluster = try FileCluster(2, mutation: mutation)
        let trees = try (1...4).map { try cluster.leave($0, bytes: 200) }
        cluster.run(for: patience)
        cluster.crossesMessages = true
        for index in 0...1 { cluster.giveDisk(1_000, free: 950, to: index) }
        cluster.run(for: patience)
        #expect(trees.allSatisfy { !cluster.holders(of: $0).isEmpty } == (mutation == nil))
        #expect(cluster[0].trees.count == 3 || mutation != nil)
    }

    @Test func `a failed task's last checkpoint is a result`() throws {
        let cluster = try FileCluster(1)
        cluster.giveDisk(100_000, to: 0)
        let attempt = try cluster.launch(FileCluster.checkpointing(), as: task(1))
        try cluster.save(1, 2, in: attempt)
        try cluster.exit(attempt, code: 1, .stored(FileCluster.tree(3)))
        cluster[0].space?.budgetBytes = 10
        cluster.put(FileCluster.tree(9), on: 0)
        cluster.run(for: patience)
        #expect(try numbers(on: 0, in: cluster) == [3] && cluster.fate(of: task(1)) == .unfetched)
        cluster.fetch(FileCluster.tree(3), of: task(1))
        cluster.run(for: patience)
        #expect(try numbers(on: 0, in: cluster).isEmpty && cluster.fate(of: task(1)) == .fetched)
    }

    @Test func `an unfetched schedule keeps its newest results, and evicts no others`()
        throws
    {
        let cluster = try FileCluster(1)
        cluster.giveDisk(4_000, to: 0)
        try cluster.leave(99, bytes: 300)
        var spec = FileCluster.scheduled()
        spec.files = TaskFiles(inputs: nil)
        cluster.add(spec)
        for minute in 1...40 as ClosedRange<UInt8> {
            cluster.jump(to: Int64(minute) + 1)
            try cluster.finish(
                FileCluster.run(Int64(minute) + 1), AttemptOutputs(files: FileCluster.tree(minute)))
        }
        cluster.run(for: patience)
        let kept = numbers(on: 0, in: cluster)
        #expect(kept.count <= 15 && kept.suffix(6) == [36, 37, 38, 39, 40, 99], "\(kept)")
        #expect(try cluster.fate(of: FileCluster.run(36)) == .outdated)
        #expect(try cluster.fate(of: FileCluster.run(37)) == .unfetched)
        #expect(cluster[0].warnings.count { $0.contains("no longer kept") } == 35)
    }

    @Test func `an array is fetched chunk by chunk, also where a failed chunk keeps its row`()
        throws
    {
        let cluster = try FileCluster(1)
        cluster.giveDisk(100_000, to: 0)
        cluster[0].space?.budgetBytes = 10
        cluster.submit(1, FileCluster.array(3, on: 0))
        let trees = (0...2).map(FileCluster.tree)
        for (number, tree) in trees.enumerated() {
            let chunk = PartNames(array: task(1)).id(ofChunk: number)
            try cluster.finish(chunk, code: number == 2 ? 1 : 0, AttemptOutputs(files: tree))
        }
        cluster.fetch(trees[0], trees[2], of: task(1))
        cluster.run(for: patience)
        #expect(try numbers(on: 0, in: cluster) == [1] && cluster.fate(of: task(1)) == .unfetched)
        try cluster.start(0)
        #expect(try cluster.node(0) { $0.table.awaitedTasks } == [task(1)])
        cluster.fetch(trees[1], of: task(1))
        #expect(try cluster.node(0) { $0.table.awaitedTasks }.isEmpty)
    }

    @Test func `a node does not leave with a result's only copy`() throws {
        let cluster = try FileCluster(2)
        cluster[1].storeFailure = "no space left"
        try cluster.leave(1)
        #expect(cluster.reply(0, .leave)?.refusal?.message.contains("nobody has fetched") == true)
        cluster.discard(task(1))
        #expect(try #require(cluster.reply(0, .leave)).refusal == nil)
    }

    @Test func `every member says how full its store is, and a silent one is left out`() throws {
        let cluster = try FileCluster(3)
        for index in 0...2 { cluster.giveDisk(4_000, to: index) }
        try cluster.leave(1, bytes: 300)
        cluster.fetch(try cluster.leave(2, bytes: 200), of: task(2))
        cluster.stop(2)
        guard case .stores(let uses)? = cluster.reply(1, .stores) else {
            Issue.record("no answer")
            return
        }
        var own = StoreUse(
            usedBytes: 500, unfetchedBytes: 300, budgetBytes: 1_000, freeBytes: 3_500)
        own.dataRoomBytes = 2_000
        #expect(try uses.count == 2 && uses[cluster.node(0) { $0.id }] == own)
    }
}

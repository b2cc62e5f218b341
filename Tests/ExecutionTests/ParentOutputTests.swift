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

/// Passing a parent task's outputs to its dependents, and reading the trees and logs of chunks
/// whose rows were collected.
@Suite struct ParentOutputTests {
    private let parent = FileCluster.task(1)
    private let child = FileCluster.task(2)
    private let files = FileCluster.tree(1)

    private func upload(on node: Int) -> TaskSpec {
        FileCluster.plain(after: [Dependency(on: parent, upload: "out")], on: node)
    }

    private func chunk(_ number: Int) -> TaskID { PartNames(array: parent).id(ofChunk: number) }

    private func hasRow(_ number: Int, at index: Int, in cluster: FileCluster) -> Bool {
        (try? cluster.node(index) { $0.table.record(chunk(number)) != nil }) ?? false
    }

    private func fillStore(of index: Int, in cluster: FileCluster) {
        cluster.tell(index, .blobs(.usage(usedBytes: 10_000, budgetBytes: 100)))
        cluster.run(for: .seconds(5))
    }

    @Test func `a dependent gets every chunk's outputs in order, a few fetches at a time`() throws {
        let cluster = try FileCluster(1)
        let (entries, trees) = (FileCluster.tree(200), (0..<40).map(FileCluster.tree))
        var spec = FileCluster.array(41, on: 0)
        spec.array?.entries = entries
        spec.array?.parallelMax = 2
        #expect(cluster.submit(1, spec)?.refusal == .noSuchTree)
        cluster.put(entries, on: 0)
        cluster.submit(1, spec)
        // Chunk 1 ends before chunk 0, and the last one leaves no files.
        for number in [1, 0] + (2...40) {
            try cluster.finish(chunk(number), AttemptOutputs(files: trees.dropFirst(number).first))
        }
        cluster.run(for: .seconds(10))
        try cluster.add()
        cluster[1].stallsFetches = true
        cluster.submit(2, upload(on: 1))
        cluster.run(for: .seconds(1))
        let fetches = try cluster.node(1) { $0.content.trees.fetches.count }
        #expect(fetches == CreationWaits.requestsMax && cluster.createdSpec(of: child) == nil)
        cluster[1].stallsFetches = false
        for case .fetchResult(let digest, _) in cluster[1].blobCommands {
            cluster.put(FileTree(digest: digest, sizeBytes: 1, entryCount: 1), on: 1)
            cluster.tell(1, .blobs(.fetched(.tree(digest), .complete)))
        }
        let parts = zip(trees, 1...).map { OutputPart(tree: $0.digest, firstIndex: $1) }
        let imported = ImportedFiles(parent: parent, parts: parts, path: "out")
        #expect(cluster.createdSpec(of: child)?.files?.imports == [imported])
        #expect(cluster[1].trees.isSuperset(of: imported.trees))
    }

    @Test func `a member of a sequence starts only with the result of the one before it`() throws {
        let cluster = try FileCluster(1)
        var spec = FileCluster.array(2, on: 0)
        spec.isSequence = true
        spec.array?.parallelMax = 1
        cluster.submit(1, spec)
        let table = try cluster.node(0) { $0.table }
        let second = try #require(table.record(parent)?.queuedChunk(1)?.spec)
        #expect(throws: ParentOutputs.Failure.self) {
            try Predecessor(table: table, mutation: nil).files(for: second)
        }
        let broken = Predecessor(table: table, mutation: .skipsUnknownPredecessor)
        #expect(try broken.files(for: second)?.trees == [])
        try cluster.finish(chunk(0), code: 1, AttemptOutputs(files: files))
        cluster.run(for: .seconds(10))
        #expect(cluster.createdSpec(of: chunk(1))?.files?.carried?.trees == [files])
    }

    @Test func `inputs and array entries are both copied before the reply, and fetched`() throws {
        let cluster = try FileCluster(3)
        let entries = FileCluster.tree(2)
        var spec = FileCluster.array(1, on: 2)
        spec.files?.inputs = files
        spec.array?.entries = entries
        for tree in [files, entries] { cluster.put(tree, on: 0) }
        for index in 1...2 { cluster[index].stallsFetches = true }
        cluster.put(files, on: 1)
        cluster.put(files, on: 2)
        #expect(cluster.reply(0, .submit(spec, id: parent, ack: .copies(2)))?.copies == 1)
        cluster.run(for: .seconds(1))
        #expect(cluster.starts.isEmpty)
        cluster.put(entries, on: 2)
        #expect(cluster.starts.map(\.id.task) == [chunk(0)])
        #expect(try cluster.node(0) { $0.content.trees.index[entries.digest]?.isPinned } == true)
    }

    @Test(arguments: [nil, NodeMutation.importsPartOfOutputs])
    func `an array's close alone does not start an upload`(mutation: NodeMutation?) throws {
        let cluster = try FileCluster(2, mutation: mutation, isReadable: true)
        cluster.submit(1, FileCluster.array(1, on: 0))
        cluster.submit(2, upload(on: 1))
        cluster.run(for: .seconds(1))
        cluster.withholdTable(from: 1)
        try cluster.finish(chunk(0), AttemptOutputs(files: files))
        cluster.run(for: .seconds(30)) { cluster.state(1) == .complete }
        let outcome = try #require(try cluster.node(0) { $0.table.record(parent)?.outcome })
        let close = TableEvent.close(parent, outcome, token: nil, wall: WallTime(milliseconds: 1))
        cluster.drive(1) { $0.act(at: cluster.now, emit: $1) { $0.table(close) } }
        cluster.run(for: .seconds(1))
        cluster.withholdTable(from: nil)
        cluster.run(for: .seconds(10))
        let trees = cluster.createdSpec(of: child)?.files?.imports.flatMap(\.trees)
        #expect(trees == (mutation == nil ? [files.digest] : []))
    }

    @Test(arguments: ["no reachable node has it", "disk full"])
    func `a dependent fails when outputs are lost or were not stored`(cause: String) throws {
        let cluster = try FileCluster(1)
        let isLost = cause == FetchQueue.noHolder
        cluster.submit(1, FileCluster.array(2, on: 0))
        try cluster.finish(chunk(0), AttemptOutputs(files: FileCluster.tree(2)))
        try cluster.finish(
            chunk(1), isLost ? AttemptOutputs(files: files) : AttemptOutputs(failure: cause))
        cluster.tell(0, .blobs(.lost([files.digest])))
        cluster.submit(2, upload(on: 0))
        cluster.run(for: FileCluster.timing.inputsWait)
        #expect((cluster.state(2) == .failed) == !isLost)
        cluster.run(for: .seconds(10))
        let status = try cluster.status(child, at: 0)
        #expect(status.state == .failed && cluster.createdSpec(of: child) == nil)
        #expect(status.reason.contains(cause) && status.reason.contains("task \(parent)"))
    }

    @Test(arguments: [false, true], [nil, NodeMutation.evictsNeededOutputs])
    func `outputs are pinned while a dependent is open`(isArray: Bool, mutation: NodeMutation?)
        throws
    {
        let cluster = try FileCluster(1, mutation: mutation)
        let log = FileCluster.tree(2)
        cluster.submit(1, isArray ? FileCluster.array(1, on: 0) : FileCluster.spec())
        cluster.submit(2, upload(on: 9))
        try cluster.finish(isArray ? chunk(0) : parent, AttemptOutputs(files: files, log: log))
        cluster.run(for: .seconds(5))
        cluster.fetch(files, of: parent)
        try cluster.start(0)
        cluster.run(for: FileCluster.timing.unnamedGrace * 2)
        #expect(cluster[0].trees.count == 2 && !hasRow(0, at: 0, in: cluster))
        fillStore(of: 0, in: cluster)
        #expect(cluster[0].trees == (mutation == nil ? [files.digest] : []))
        _ = cluster.reply(0, .cancel(child))
        fillStore(of: 0, in: cluster)
        #expect(cluster[0].trees.isEmpty)
    }

    @Test(arguments: [nil, NodeMutation.forgetsTreesOfUnpagedChunks])
    func `a tree stays referenced if its chunk is collected before the result page arrives`(
        mutation: NodeMutation?
    ) throws {
        let cluster = try FileCluster(3, mutation: mutation, isReadable: true)
        var spec = FileCluster.array(1, on: 0)
        spec.retention = .seconds(40)
        cluster.submit(1, spec)
        // Node 2 receives the chunk's row with its outputs, but is stopped before the chunk is
        // closed.
        for index in 1...2 { cluster[index].stallsFetches = true }
        try cluster.finish(chunk(0), AttemptOutputs(files: files))
        cluster.run(for: .milliseconds(100))
        cluster.stop(2)
        cluster.run(for: .seconds(60)) { !hasRow(0, at: 0, in: cluster) }
        cluster.withholdTable(from: 2)
        try cluster.start(2)
        try cluster.tellCollected(of: 0, to: 2)
        let named = try cluster.node(2) { $0.namedTrees }
        #expect(!hasRow(0, at: 2, in: cluster) && named == (mutation == nil ? [files.digest] : []))
        cluster.withholdTable(from: nil)
        cluster.run(for: .seconds(10))
        #expect(try cluster.node(2) { $0.namedTrees } == [files.digest])
        cluster.run(for: .seconds(300)) { cluster.state(1, at: 2) == nil }
        #expect(try cluster.node(2) { $0.namedTrees }.isEmpty)
    }

    @Test func `a chunk's log is read after its row is gone, and kept if no tree has it`() throws {
        let cluster = try FileCluster(2)
        var (spec, unstored) = (FileCluster.array(4, on: 0), AttemptOutputs())
        spec.retention = .seconds(1)
        unstored.isLogUnstored = true
        cluster.submit(1, spec)
        for (number, outputs) in [AttemptOutputs(log: files), AttemptOutputs(), unstored]
            .enumerated()
        {
            try cluster.finish(chunk(number), outputs)
        }
        cluster.run(for: .seconds(30)) {
            !hasRow(2, at: 0, in: cluster) && !hasRow(2, at: 1, in: cluster)
        }
        func read(_ number: Int) -> String {
            let id = ChunkID(array: parent, number: number)
            switch cluster.reply(
                1, .readChunkLog(id, attempt: nil, from: .at(.beginning), waitAtMost: .zero))
            {
            case .log(let log, _):
                return "\(log.entries.count) entries" + (log.isEnd ? ", end" : "")
            case let other:
                return "\(other?.refusal?.message.replacing("\(parent)", with: "A") ?? "")"
            }
        }
        func removed() -> [Bool] {
            (0...2).map { number in
                cluster[0].commands.contains {
                    $0.id.task == chunk(number) && $0.command == .removeLog
                }
            }
        }
        // Chunk 2's log is still on its node, whose fake runner reports every log as removed. That
        // answer shows that the read reached the node.
        let expected = [
            "1 entries, end", "0 entries, end", "the output of chunk 2 of array A was removed",
            "task A has no chunk 4",
        ]
        #expect([0, 1, 2, 4].map(read) == expected)
        #expect(removed() == [true, true, false])
        try cluster.finish(chunk(3))
        cluster.run(for: .seconds(120)) { cluster.state(1) == nil }
        #expect(removed() == [true, true, true])
    }
}

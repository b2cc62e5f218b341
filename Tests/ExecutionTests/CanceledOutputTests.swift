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

/// A canceled task keeps the outputs that were stored, whichever node closes it.
@Suite struct CanceledOutputTests {
    private let task = FileCluster.task(1)
    private let files = FileCluster.tree(1)

    @Test(arguments: [false, true])
    func `the holder's row may arrive after another node's close`(isArray: Bool) throws {
        let cluster = try FileCluster(3, isReadable: true)
        cluster.submit(1, isArray ? FileCluster.array(1, on: 2) : FileCluster.spec(on: 2))
        cluster.run(for: .seconds(2))
        let id = try #require(cluster.starts.first).id
        _ = cluster.reply(0, .cancel(task))
        cluster.loses = { sender, receiver, _ in sender == 2 || receiver == 2 }
        cluster.tell(2, .container(id, .exited(ExitStatus(code: 143))))
        cluster.store(AttemptOutputs(files: files), of: id, on: 2)
        func shown(at index: Int) throws -> TaskStatus? {
            try cluster.node(index) {
                isArray ? $0.chunk(ChunkID(array: task, number: 0)) : $0.task(task)
            }
        }
        cluster.run(for: .seconds(60)) { cluster.state(1) == .canceled }
        #expect(try shown(at: 0)?.state == .canceled && shown(at: 0)?.outputs.files == nil)
        cluster.loses = nil
        cluster.run(for: .seconds(60))
        for index in 0..<3 { #expect(try shown(at: index)?.outputs.files == files) }
    }

    /// Scenario: the node that closes the array member has not yet received the member's attempt.
    @Test func `a member that is canceled alone keeps the files of its last attempt`() throws {
        let cluster = try FileCluster(3, isReadable: true)
        var spec = FileCluster.array(1, on: 0)
        spec.restart = .onFailure(restartsMax: 1)
        let member = ChunkID(array: task, number: 0)
        cluster.withholdTable(from: 1)
        cluster.submit(1, spec, at: 1)
        try cluster.finish(
            PartNames(array: task).id(ofChunk: 0), code: 1, AttemptOutputs(files: files))
        try #require(try cluster.node(1) { $0.table.chunkRow(member) == nil })
        _ = cluster.reply(1, .cancelMember(member))
        cluster.run(for: .seconds(1))
        cluster.loses = nil
        cluster.run(for: .seconds(60))
        for index in 0..<3 {
            let status = try cluster.node(index) { $0.chunk(member) }
            #expect(status?.exit?.code == 125 && status?.outputs.files == files)
        }
        #expect(cluster.starts.count == 1)
    }

    @Test(arguments: [false, true])
    func `a cancel between two attempts keeps the files of the first`(isArray: Bool) throws {
        let cluster = try FileCluster(1)
        var spec = isArray ? FileCluster.array(1, on: 0) : FileCluster.spec()
        spec.restart = .onFailure(restartsMax: 1)
        cluster.submit(1, spec)
        let first = isArray ? PartNames(array: task).id(ofChunk: 0) : task
        try cluster.finish(first, code: 1, AttemptOutputs(files: files))
        _ = cluster.reply(0, .cancel(task))
        cluster.run(for: .seconds(60))
        let status = try cluster.node(0) {
            isArray ? $0.chunk(ChunkID(array: task, number: 0)) : $0.task(task)
        }
        #expect(status?.state == .canceled && status?.outputs.files == files)
        #expect(cluster.starts.count == 1 && cluster[0].trees == [files.digest])
    }
}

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

/// An ended array's member counts never change, no matter when its members are canceled.
@Suite struct FinalCountTests {
    private let id = FileCluster.task(1)
    private let parent = FileCluster.task(2)

    /// Submits an array of eight members that no node can run, so that only its first member is
    /// ever queued.
    private func submit(to cluster: FileCluster, hasParent: Bool = false) {
        var spec = FileCluster.array(8, on: 9)
        spec.array?.parallelMax = 1
        if hasParent {
            cluster.submit(2, FileCluster.plain(on: 9))
            spec.dependencies = [Dependency(on: parent)]
        }
        cluster.submit(1, spec)
        cluster.run(for: .seconds(1))
    }

    private func cancel(_ number: Int, _ cluster: FileCluster) throws {
        let chunk = ChunkID(array: id, number: number)
        try #require(cluster.reply(1, .cancelMember(chunk))?.refusal == nil)
        cluster.run(for: .seconds(1))
        let kind = try cluster.node(1) { $0.table.chunkRow(chunk)?.outcome?.kind }
        try #require(kind == .failed)
    }

    /// Expects that array member 3 was canceled individually, and the other members by the cancel
    /// of the whole array.
    private func expectEnd(at index: Int, _ cluster: FileCluster) throws {
        let status = try cluster.status(id, at: index)
        #expect(status.state == .canceled && !status.isUnconfirmed)
        #expect(status.array?.counts.filter { $0.value > 0 } == [.failed: 1, .canceled: 7])
        #expect(try cluster.node(index) { Array($0.members(of: id, in: [.failed])) } == [3])
        #expect(try cluster.node(index) { $0.endedChunks(of: id) } == [2...2])
        let early = try cluster.node(index) { $0.chunk(ChunkID(array: id, number: 2)) }
        #expect(early?.state == .failed && early?.exit?.code == 125)
        let late = try cluster.node(index) { $0.chunk(ChunkID(array: id, number: 5)) }
        #expect(late?.state == .canceled && late?.exit == nil)
    }

    @Test(arguments: [false, true])
    func `a stale node's cancel of a member changes nothing after the end`(hasParent: Bool) throws {
        let cluster = try FileCluster(3, isReadable: true)
        submit(to: cluster, hasParent: hasParent)
        try cancel(2, cluster)
        cluster.withholdTable(from: 1)
        _ = cluster.reply(0, .cancel(hasParent ? parent : id))
        cluster.run(for: .seconds(30)) { cluster.state(1) == .canceled }
        try expectEnd(at: 0, cluster)

        try cancel(5, cluster)
        cluster.withholdTable(from: nil)
        cluster.run(for: .seconds(60))
        for index in 0..<3 { try expectEnd(at: index, cluster) }
        try cluster.start(1)
        try expectEnd(at: 1, cluster)
    }

    @Test func `a cancel that the close names counts where its row has not arrived`() throws {
        let cluster = try FileCluster(1)
        submit(to: cluster)
        let reason = OutcomeReason("dependency not met", cancels: FinalCancels(from: 0, [2..<3]))
        let close = TableEvent.close(
            id, TaskOutcome(kind: .canceled, reason: reason), token: nil,
            wall: WallTime(milliseconds: 0))
        cluster.drive(0) { $0.act(at: cluster.now, emit: $1) { $0.table(close) } }
        try expectEnd(at: 0, cluster)
    }
}

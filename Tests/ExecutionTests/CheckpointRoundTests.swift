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

/// The checkpoint of a multi-node task is the merge of all ranks' folders from one round.
@Suite struct CheckpointRoundTests {
    private typealias Attempt = FileCluster.Attempt

    private let task = FileCluster.task(1)
    private func tree(_ number: UInt8) -> FileTree { FileCluster.tree(number) }

    private func running(
        _ cluster: FileCluster? = nil, every interval: Duration = .seconds(4)
    ) throws -> (FileCluster, [Attempt]) {
        let cluster = try cluster ?? FileCluster.forRanks(3)
        var spec = FileCluster.ranked(2)
        spec.checkpoint = CheckpointSpec(folder: "ckpt", interval: interval)
        cluster.submit(1, spec)
        return (cluster, try cluster.ranks(2, of: 1))
    }

    /// Waits for a rank to request the checkpoint step `step`, and answers with `result`; for a
    /// merge step, returns the trees to merge.
    @discardableResult
    private func answer(
        _ step: String, of rank: Attempt, in cluster: FileCluster, _ result: CheckpointResult
    ) throws -> [BlobDigest?] {
        func last() -> CheckpointRequest.Step? { cluster.checkpointRequests(of: rank).last?.step }
        func isAsked() -> Bool { last().map { "\($0)".hasPrefix(step) } ?? false }
        cluster.pass(40, until: isAsked)
        try #require(isAsked(), "\(String(describing: last()))")
        let asked = last()
        try cluster.answer(rank, result)
        if case .merge(_, let parts)? = asked { return parts.trees } else { return [] }
    }

    private func exit(_ rank: Attempt, in cluster: FileCluster, leaving part: UInt8) throws {
        try cluster.exit(rank, code: 0, .stored(tree(part)))
        cluster.run(for: .milliseconds(100))
    }

    @Test func `a round in which a folder changes is read again`() throws {
        let (cluster, ranks) = try running()
        try answer("read", of: ranks[0], in: cluster, .stored(tree(1)))
        try answer("read", of: ranks[1], in: cluster, .stored(tree(2)))
        try answer("confirm", of: ranks[1], in: cluster, .unchanged)
        try answer("confirm", of: ranks[0], in: cluster, .notStored(CheckpointFailure(.busy)))
        try answer("read", of: ranks[0], in: cluster, .stored(tree(3)))
        try answer("read", of: ranks[1], in: cluster, .stored(tree(2)))
        for rank in ranks { try answer("confirm", of: rank, in: cluster, .unchanged) }
        let remark = CheckpointRemark(.ranksDiffer, detail: "'ckpt/last'")
        let parts = try answer(
            "merge", of: ranks[0], in: cluster, .storedWithRemark(tree(9), remark))
        #expect(parts == [tree(3).digest, tree(2).digest])
        #expect(Set(cluster.holders(of: tree(2))) == Set(ranks.map(\.node)))
        let status = try cluster.status(task, at: 2)
        #expect(status.checkpoint?.tree == tree(9) && status.checkpointRemark == remark)
        #expect(status.checkpointWarning == nil && cluster.holders(of: tree(9)).count == 2)
    }

    @Test func `a warning names the rank that cannot store its folder`() throws {
        let (cluster, ranks) = try running()
        try answer("read", of: ranks[1], in: cluster, .notStored(CheckpointFailure(.noSpace)))
        let warning = try cluster.status(task, at: 2).checkpointWarning
        #expect(warning == CheckpointFailure(.noSpace, detail: "rank 1 on node\(ranks[1].node)"))
    }

    @Test func `a rank that has ended contributes its final folder`() throws {
        let (cluster, ranks) = try running()
        try exit(ranks[1], in: cluster, leaving: 2)
        try answer("read", of: ranks[0], in: cluster, .stored(tree(1)))
        try answer("confirm", of: ranks[0], in: cluster, .unchanged)
        let parts = try answer("merge", of: ranks[0], in: cluster, .stored(tree(9)))
        #expect(parts == [tree(1).digest, tree(2).digest])
    }

    @Test func `rounds go on when rank 0 has ended before the others`() throws {
        let (cluster, ranks) = try running()
        cluster.tell(ranks[0].node, .container(ranks[0].id, .exited(ExitStatus(code: 0))))
        try answer("read", of: ranks[0], in: cluster, .stored(tree(1)))
        #expect(cluster.checkpointRequests(of: ranks[0]).last?.occasion == .exited)
        try answer("read", of: ranks[1], in: cluster, .stored(tree(2)))
        for rank in ranks { try answer("confirm", of: rank, in: cluster, .unchanged) }
        try answer("merge", of: ranks[0], in: cluster, .stored(tree(9)))
        #expect(try cluster.status(task, at: 2).checkpoint?.tree == tree(9))
    }

    @Test func `after a drain all ranks start from the merge of their final folders`() throws {
        let (cluster, ranks) = try running(every: .seconds(600))
        let node = try cluster.node(ranks[1].node) { $0.id }
        _ = cluster.reply(0, .drain(node, .start(deadline: .zero)))
        cluster.pass(5) { cluster.wasStopped(ranks[1]) }
        try exit(ranks[1], in: cluster, leaving: 2)
        // The drained rank's checkpoint part is copied to rank 0's node, which needs it for the
        // merge.
        #expect(Set(cluster.holders(of: tree(2))) == Set(ranks.map(\.node)))
        #expect(cluster.wasStopped(ranks[0]))
        cluster.tell(ranks[0].node, .container(ranks[0].id, .exited(ExitStatus(code: 0))))
        try answer("read", of: ranks[0], in: cluster, .stored(tree(1)))
        let parts = try answer("merge", of: ranks[0], in: cluster, .stored(tree(9)))
        #expect(parts == [tree(1).digest, tree(2).digest])
        cluster.conclude(ranks[0])
        #expect(
            try cluster.ranks(2, of: 1, attempt: 2).map(cluster.restored) == [tree(9), tree(9)])
    }

    @Test func `a lost rank aborts the round, and the remaining parts are set aside`() throws {
        let (cluster, ranks) = try running()
        try answer("read", of: ranks[1], in: cluster, .stored(tree(2)))
        cluster.stop(ranks[1].node)
        try answer("read", of: ranks[0], in: cluster, .stored(tree(1)))
        try answer("confirm", of: ranks[0], in: cluster, .unchanged)
        cluster.pass(60) { cluster.wasStopped(ranks[0]) }
        cluster.tell(ranks[0].node, .container(ranks[0].id, .exited(ExitStatus(code: 1))))
        try answer("read", of: ranks[0], in: cluster, .stored(tree(3)))
        let doubt = CheckpointFailure(.interrupted)
        let parts = try answer("merge", of: ranks[0], in: cluster, .setAside(tree(9), doubt))
        #expect(parts == [tree(3).digest, nil])
        cluster.conclude(ranks[0])
        #expect(try cluster.ranks(2, of: 1, attempt: 2).map(cluster.restored) == [nil, nil])
        cluster.pass(10)
        let status = try cluster.status(task, at: ranks[0].node)
        #expect(status.checkpoint == nil && status.setAside.map(\.checkpoint.tree) == [tree(9)])
        #expect(cluster.holders(of: tree(9)).count == 2)
    }

    @Test func `a rank that is stopped before its start does not count as lost`() throws {
        let cluster = try FileCluster.forRanks(3)
        var spec = FileCluster.ranked(2)
        spec.checkpoint = CheckpointSpec(folder: "ckpt", interval: .seconds(600))
        cluster.loses = { [unowned cluster] _, _, _ in !cluster.starts.isEmpty }
        _ = cluster.ask(0, .submit(spec, id: task, ack: .copies(2)))
        cluster.run(for: .seconds(40)) { !cluster.starts.isEmpty }
        let zero = try #require(cluster.starts(ofRank: 0, of: 1).first)
        cluster.tell(zero.node, .container(zero.id, .exited(ExitStatus(code: 1))))
        cluster.run(for: .milliseconds(100))
        cluster.loses = nil
        func killed() -> Attempt? {
            cluster.machines.indices.flatMap { node in
                cluster[node].commands.filter { $0.command == .kill }.map { (node, $0.id) }
            }.first
        }
        cluster.pass(20) { killed() != nil }
        try #require(cluster.starts.count == 1)
        cluster.end(try #require(killed()), code: 137)
        try answer("read", of: zero, in: cluster, .stored(tree(1)))
        guard case .merge(_, let parts)? = cluster.checkpointRequests(of: zero).last?.step else {
            Issue.record("the parts are not merged")
            return
        }
        #expect(parts.trees == [tree(1).digest, nil] && parts.unstarted == [1])
    }

    @Test(arguments: [true, false])
    func `an ended task reports a rank with files but no part`(hasPart: Bool) throws {
        let (cluster, ranks) = try running(every: .seconds(600))
        let result: CheckpointResult = hasPart ? .stored(tree(2)) : .unchanged
        cluster.tell(ranks[1].node, .container(ranks[1].id, .exited(ExitStatus(code: 0))))
        try cluster.answer(ranks[1], result)
        cluster.store(AttemptOutputs(files: tree(3)), of: ranks[1].id, on: ranks[1].node)
        cluster.tell(ranks[0].node, .container(ranks[0].id, .exited(ExitStatus(code: 0))))
        try answer("read", of: ranks[0], in: cluster, .stored(tree(1)))
        try answer("merge", of: ranks[0], in: cluster, .stored(tree(9)))
        cluster.conclude(ranks[0])
        cluster.pass(5) { cluster.state(1) == .complete }
        let status = try cluster.status(task, at: ranks[0].node)
        #expect(status.state == .complete && status.checkpoint?.tree == tree(9))
        #expect(status.checkpointRemark?.cause == (hasPart ? nil : .rankZeroOnly))
    }

    @Test func `release 0.3.0, which keeps the larger encoding, agrees with every join`() throws {
        var random = SeededGenerator(seed: 7)
        func draw() -> CheckpointExtras {
            let token = FencingToken(
                generation: 1, index: UInt64(Int.random(in: 0..<600, using: &random)))
            guard Int.random(in: 0..<4, using: &random) > 0 else {
                let detail = String(repeating: "x", count: Int.random(in: 0..<300, using: &random))
                let remark = CheckpointRemark(.ranksDiffer, detail: detail)
                return CheckpointExtras(remark: .init(token: token, remark: remark))
            }
            let folder = Checkpoint(
                token: token, sequence: Checkpoint.finalSequence,
                tree: tree(UInt8(Int.random(in: 0..<9, using: &random))),
                time: WallTime(milliseconds: 5))
            return CheckpointExtras(setAside: SetAsideCheckpoint(folder, cause: .interrupted))
        }
        var (one, other) = (CheckpointExtras(), CheckpointExtras())
        for round in 0..<500 {
            if round % 10 == 0 { (one, other) = (CheckpointExtras(), CheckpointExtras()) }
            one.join(draw())
            other.join(draw())
            var (joined, reversed) = (one, other)
            joined.join(other)
            reversed.join(one)
            #expect(joined == reversed && joined.encoded.count <= UnknownFields.sizeBytesMax)
            #expect(try CheckpointExtras(decoding: joined.encoded) == joined)
            #expect(
                ![one, other].contains { joined.encoded.lexicographicallyPrecedes($0.encoded) })
        }
    }
}

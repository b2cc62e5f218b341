import CRDT
import LatticeLaws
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

extension CheckpointRegister: Lattice {}

/// Which checkpoints are kept, which other tasks get them, and which settings are accepted.
@Suite struct CheckpointKeepingTests {
    private let task = FileCluster.task(1)
    private let tree = FileCluster.tree
    private let timing = FileCluster.timing

    private static func checkpoint(_ number: UInt8, attempt: UInt64 = 1, sequence: UInt64 = 1)
        -> Checkpoint
    {
        Checkpoint(
            token: FencingToken(generation: 1, index: attempt), sequence: sequence,
            tree: FileCluster.tree(number), time: WallTime(milliseconds: Int64(number)))
    }

    // MARK: The record's field

    @Test func `the checkpoint field obeys the lattice laws, and round-trips`() throws {
        let laws = LatticeLaws<CheckpointRegister, CheckpointRegister>(hasDeltas: true) { random in
            let drawn = Self.checkpoint(
                .random(in: 1...2, using: &random), attempt: .random(in: 1...2, using: &random),
                sequence: .random(in: 1...3, using: &random))
            guard Bool.random(using: &random) else { return CheckpointRegister(drawn) }
            let causes: [CheckpointFailure.Cause?] = [nil, .busy, .empty]
            let failure = causes[.random(in: 0...2, using: &random)].map { CheckpointFailure($0) }
            return CheckpointRegister(
                note: .init(token: drawn.token, sequence: drawn.sequence, failure: failure))
        } build: { steps in
            var register = CheckpointRegister()
            for step in steps { register.join(step) }
            #expect((try? CheckpointRegister(decoding: register.encoded)) == register)
            return register
        }
        #expect(laws.counterexample(seeds: 0..<100) == nil)
    }

    @Test func `checkpoint 7 outranks 6 whatever their digests, and a later attempt outranks both`()
    {
        for (six, seven): (UInt8, UInt8) in [(1, 2), (2, 1)] {
            let rising = [
                Self.checkpoint(six, sequence: 6), Self.checkpoint(seven, sequence: 7),
                Self.checkpoint(3, attempt: 2),
            ]
            for order in [rising, rising.reversed()] {
                var register = CheckpointRegister()
                for checkpoint in order { register.join(CheckpointRegister(checkpoint)) }
                #expect(register.checkpoints == [rising[2], rising[1]])
            }
        }
    }

    // MARK: Trees

    @Test func `the newest two checkpoints are kept in a full store, and after the task ends`()
        throws
    {
        let cluster = try FileCluster(2)
        cluster.run(for: timing.unnamedGrace)
        let attempt = try cluster.launch(FileCluster.checkpointing(), as: task)
        try cluster.save(1, 2, 3, 4, in: attempt)
        func expectOnly(_ numbers: UInt8...) {
            cluster.run(for: timing.supersededGrace + timing.evictionGrace)
            let kept = Set(numbers.map { tree($0).digest })
            #expect(cluster[0].trees == kept && cluster[1].trees == kept)
        }
        expectOnly(3, 4)
        for index in 0...1 { cluster.tell(index, .blobs(.usage(usedBytes: 100, budgetBytes: 100))) }
        expectOnly(3, 4)
        for index in 0...1 { cluster.tell(index, .blobs(.usage(usedBytes: 0, budgetBytes: 1_000))) }
        try cluster.exit(attempt, code: 0, .stored(tree(5)))
        expectOnly(4, 5)
    }

    @Test(arguments: [TaskState.lost, .canceled])
    func `an ended task's newest checkpoint outlives its node`(end: TaskState) throws {
        let cluster = try FileCluster(3)
        var spec = FileCluster.checkpointing(on: 1)
        (spec.restart, spec.submitter) = (end == .lost ? .never : .onNodeLoss, "alice")
        try cluster.save(1, 2, in: try cluster.launch(spec, as: task))
        cluster.stop(1)
        if end == .canceled { _ = cluster.reply(0, .cancel(task)) }
        cluster.run(for: timing.unnamedGrace * 2)
        let status = try cluster.status(task, at: 2)
        #expect(status.state == end && status.checkpoint?.tree == tree(2))
        #expect(cluster.holders(of: tree(2)) == [0, 2] && cluster.holders(of: tree(1)) == [0, 2])
        #expect(try cluster.node(0) { $0.isTree(tree(2).digest, namedBy: "alice") })
    }

    @Test func `a node that leaves hands over the final checkpoint`() throws {
        let cluster = try FileCluster(3)
        let attempt = try cluster.launch(FileCluster.checkpointing(), as: task)
        let request = cluster.ask(attempt.node, .leave)
        try cluster.exit(attempt, code: 0, .stored(tree(1)))
        cluster.run(for: .seconds(30)) { cluster.replies[request] != nil }
        #expect(cluster.replies[request].map { $0.refusal == nil } == true)
        cluster.stop(attempt.node)
        #expect(cluster.restored(in: try cluster.successor(of: attempt)) == tree(1))
    }

    @Test func `nodes without a large checkpoint leave the task to those that have it`() throws {
        let cluster = try FileCluster(5)
        var spec = FileCluster.checkpointing()
        spec.restart = .onFailure(restartsMax: nil)
        var attempt = try cluster.launch(spec, as: task)
        for number in 1...4 as ClosedRange<UInt8> {
            var large = tree(number)
            large.sizeBytes = 1 << 30
            // Let the attempt run for a while, so that its restart gets the shortest backoff.
            cluster.run(for: .seconds(10))
            try cluster.exit(attempt, code: 1, .stored(large))
            cluster.run(for: .milliseconds(100))
            let holders = cluster.holders(of: large)
            attempt = try cluster.successor(of: attempt)
            #expect(holders.count == 2 && holders.contains(attempt.node))
        }
    }

    // MARK: Other tasks

    @Test func `a retry starts from its original's checkpoint until it has its own`() throws {
        let cluster = try FileCluster(2)
        var spec = FileCluster.checkpointing(on: 1)
        spec.restart = .onFailure(restartsMax: 2)
        // Give the inherited checkpoint a huge fencing token. It comes from another task, so it
        // must not outrank this task's own checkpoints.
        spec.checkpoint?.start = Self.checkpoint(1, attempt: 1_000_000)
        cluster.put(tree(1), on: 0)
        let first = try cluster.launch(spec, as: task)
        try cluster.exit(first, code: 1, .unchanged)
        let second = try cluster.successor(of: first)
        #expect(cluster.restored(in: first) == tree(1) && cluster.restored(in: second) == tree(1))
        #expect(try cluster.status(task, at: 0).checkpoint == spec.checkpoint?.start)
        try cluster.exit(second, code: 1, .stored(tree(2)))
        #expect(cluster.restored(in: try cluster.successor(of: second)) == tree(2))
    }

    @Test(arguments: [("", true, true), ("ckpt/model", true, false), ("logs", false, true)])
    func `a dependent takes the checkpoint of a parent that timed out`(
        path: String, takesCheckpoint: Bool, takesOutputs: Bool
    ) throws {
        let cluster = try FileCluster(2)
        var spec = FileCluster.checkpointing(on: 0)
        spec.timeout = .seconds(3)
        let attempt = try cluster.launch(spec, as: task)
        cluster.submit(
            2, FileCluster.plain(after: [Dependency(on: task, .any, upload: path)], on: 1))
        try cluster.save(1, in: attempt)
        cluster.run(for: .seconds(1))
        cluster.tell(0, .container(attempt.id, .exited(ExitStatus(code: 143))))
        try cluster.answer(attempt, .notStored(CheckpointFailure(.interrupted)))
        cluster.store(AttemptOutputs(files: tree(2)), of: attempt.id, on: 0)
        cluster.run(for: .seconds(5))
        let imported = try #require(
            cluster.createdSpec(of: FileCluster.task(2))?.files?.imports.first)
        let expected = ImportedCheckpoint(folders: ["ckpt"], tree: tree(1).digest)
        #expect(imported.checkpoint == (takesCheckpoint ? expected : nil))
        #expect(imported.parts.map(\.tree) == (takesOutputs ? [tree(2).digest] : []))
    }

    @Test(
        arguments: [
            (["a", "b", "a/c"], "", ["a", "b"], true), (["a", "b"], "b/step", ["b"], false),
            (["a", "."], "", ["."], false), (["."], "a", ["."], false),
        ] as [([String], String, [String], Bool)])
    func `a child gets every checkpoint folder within its upload path`(
        folders: [String], path: String, taken: [String], takesOutputs: Bool
    ) throws {
        let cluster = try FileCluster(2)
        var spec = FileCluster.checkpointing(on: 0)
        spec.checkpoint?.folders = folders
        #expect(spec.checkpoint?.ofMember(1).folders == folders)
        spec.timeout = .seconds(3)
        let attempt = try cluster.launch(spec, as: task)
        cluster.submit(
            2, FileCluster.plain(after: [Dependency(on: task, .any, upload: path)], on: 1))
        try cluster.save(1, in: attempt)
        cluster.run(for: .seconds(1))
        cluster.tell(0, .container(attempt.id, .exited(ExitStatus(code: 143))))
        try cluster.answer(attempt, .notStored(CheckpointFailure(.interrupted)))
        cluster.store(AttemptOutputs(files: tree(2)), of: attempt.id, on: 0)
        cluster.run(for: .seconds(5))
        let imported = try #require(
            cluster.createdSpec(of: FileCluster.task(2))?.files?.imports.first)
        #expect(imported.checkpoint?.folders == taken && imported.parts.isEmpty != takesOutputs)
    }

    @Test func `each member of an array has its own checkpoints, also in its result`() throws {
        let cluster = try FileCluster(2)
        var spec = FileCluster.checkpointing(on: 1)
        spec.array = ArraySpec(indices: MemberIndices(4...5))
        spec.checkpoint?.memberStarts = [.init(index: 5, checkpoint: Self.checkpoint(1))]
        cluster.put(tree(1), on: 0)
        cluster.submit(1, spec)
        cluster.run(for: .seconds(1))
        let members = try (0...1).map { number in
            try #require(
                cluster.starts.first { $0.id.task == PartNames(array: task).id(ofChunk: number) })
        }
        #expect(members.map(cluster.restored) == [nil, tree(1)])
        try cluster.exit(members[0], code: 0, .stored(tree(2)))
        try cluster.exit(members[1], code: 1, .stored(tree(3)))
        cluster.run(for: timing.unnamedGrace * 3)
        for number in 0...1 {
            let status = try cluster.node(0) { $0.chunk(ChunkID(array: task, number: number)) }
            let own = tree(UInt8(number + 2))
            #expect(status?.checkpoint?.tree == own && cluster.holders(of: own) == [0, 1])
        }
    }

    @Test func `a run of a schedule resumes its own checkpoint, and the next run starts afresh`()
        throws
    {
        let cluster = try FileCluster(1)
        var spec = FileCluster.scheduled()
        (spec.checkpoint, spec.restart) = (
            CheckpointSpec(folder: "ckpt"), .onFailure(restartsMax: 1)
        )
        cluster.add(spec)
        cluster.jump(to: 1)
        let first = try #require(cluster.starts.last)
        try cluster.exit(first, code: 1, .stored(tree(1)))
        let second = try cluster.successor(of: first)
        #expect(cluster.restored(in: second) == tree(1))
        try cluster.exit(second, code: 0, .stored(tree(2)))
        cluster.jump(to: 2)
        let next = try #require(cluster.starts.last)
        #expect(next.id.task == FileCluster.run(2) && cluster.restored(in: next) == nil)
        #expect(cluster.createdSpec(of: next.id.task)?.files != nil)
    }

    // MARK: Submissions

    @Test func `settings that can't work are refused, and those at the bounds are not`() throws {
        let cluster = try FileCluster(1)
        cluster.put(tree(1), on: 0)
        var number: UInt64 = 0
        func refusal(_ adjust: (inout TaskSpec) -> Void) -> String {
            var spec = FileCluster.checkpointing(on: 9)
            adjust(&spec)
            number += 1
            return cluster.submit(number, spec)?.refusal?.message ?? "accepted"
        }
        for folder in ["", "./a", "/ckpt", "ckpt/", "a//b", "a/../b", "a\0"] {
            let answer = refusal { $0.checkpoint?.folders = [folder] }
            #expect(answer.contains("relative path"))
        }
        #expect(refusal { $0.checkpoint?.folders = ["runs/.../.ckpt", "."] } == "accepted")
        for (count, text) in [(0, "1 to 16"), (16, "accepted"), (17, "1 to 16")] {
            let answer = refusal { $0.checkpoint?.folders = (0..<count).map { "f\($0)" } }
            #expect(answer.contains(text))
        }
        for (seconds, text) in [
            (0.9, "every"), (1, "accepted"), (604_800, "accepted"), (604_801, "every"),
        ] {
            let answer = refusal { $0.checkpoint?.interval = .seconds(seconds) }
            #expect(answer.contains(text))
        }
        var array = ArraySpec(indices: MemberIndices(0...2_000))
        for (count, text) in [(1_024, "accepted"), (1_025, "--fresh")] as [(UInt32, String)] {
            let starts = (0..<count).map {
                CheckpointSpec.MemberStart(index: $0, checkpoint: Self.checkpoint(1))
            }
            let answer = refusal { spec in
                spec.array = array
                spec.checkpoint?.memberStarts = starts
            }
            #expect(answer.contains(text))
        }
        array.chunkSize = 2
        #expect(refusal { $0.array = array }.contains("--chunk"))
    }
}

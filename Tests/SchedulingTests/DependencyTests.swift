import CRDT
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

/// Tests when a task with dependencies starts, and its outcome if they cannot be met.
@Suite struct DependencyTests {
    private let parent = FileCluster.task(1)

    private func after(
        _ number: UInt64, _ condition: Dependency.Condition = .success, on node: Int? = nil
    ) -> TaskSpec {
        FileCluster.plain(after: [Dependency(on: FileCluster.task(number), condition)], on: node)
    }

    @Test func `a bad dependency is refused with its cause, and a retry is accepted`() throws {
        let cluster = try FileCluster(1)
        cluster.submit(1, FileCluster.plain())
        cluster.submit(2, FileCluster.array(1, on: 0))
        cluster.run(for: .seconds(1))
        let array = FileCluster.task(2)
        let cases: [([Dependency], String)] = [
            ([Dependency(on: FileCluster.task(7))], "does not know it"),
            ([Dependency(on: FileCluster.task(3))], "itself"),
            ([Dependency(on: PartNames(array: array).id(ofChunk: 0))], "depend on the array"),
            ([Dependency(on: parent, upload: "")], "leaves no files"),
            ([Dependency(on: array, .member, upload: "")], "member by member"),
            ([Dependency(on: array, .start, upload: "")], "before it has ended"),
            ([Dependency(on: array, .member)], "both tasks must be arrays"),
            (Array(repeating: Dependency(on: parent), count: 4_097), "more than 4096"),
        ]
        for (dependencies, cause) in cases {
            let message = cluster.submit(3, FileCluster.plain(after: dependencies))?.refusal?
                .message
            #expect(message?.contains(cause) == true)
        }
        let spec = FileCluster.plain(after: [Dependency(on: array, upload: "out")])
        #expect(cluster.submit(3, spec)?.copies == 1 && cluster.submit(3, spec)?.copies == 1)
        let stored = try cluster.status(FileCluster.task(3), at: 0).spec
        let birth = try cluster.node(0) { $0.table.record(array)?.birth }
        #expect(stored.files != nil && stored.dependencies[0].birth == birth)
        #expect(cluster.submit(3, after(1))?.refusal?.code == .conflict)
    }

    @Test(arguments: [Int32(0), 1])
    func `a task follows the start of its parent, or its cancel`(code: Int32) throws {
        let cluster = try FileCluster(3)
        _ = try cluster.launch(FileCluster.plain(), as: parent)
        cluster.submit(2, after(1))
        cluster.submit(3, after(2, .start))
        cluster.submit(4, after(1, .start))
        cluster.run(for: .seconds(5))
        #expect((2...4).map { cluster.state($0) } == [.queued, .queued, .running])
        #expect(
            try cluster.status(FileCluster.task(3), at: 1).waitsFor?.hasSuffix("to start") == true)
        try cluster.finish(parent, code: code)
        cluster.run(for: .seconds(5))
        #expect(cluster.state(2) == (code == 0 ? .running : .canceled))
        #expect(cluster.state(3) == .running)
    }

    @Test(arguments: [TaskState.complete, .failed, .canceled])
    func `the parent's outcome starts or cancels each dependent at once`(end: TaskState) throws {
        let cluster = try FileCluster(3)
        _ = try cluster.launch(FileCluster.plain(), as: parent)
        for (number, condition) in zip(2..., [Dependency.Condition.success, .any, .failure]) {
            cluster.submit(UInt64(number), after(1, condition))
        }
        try cluster.start(2 - cluster.starts[0].node / 2)
        cluster.run(for: .seconds(10))
        let waiting = try cluster.status(FileCluster.task(2), at: 1)
        let why = try cluster.node(1) { $0.why(waiting.id, at: cluster.now) }.map(\.reason)
        #expect(waiting.waitsFor == "the task waits for task \(parent) to succeed")
        #expect(why == Array(repeating: waiting.waitsFor, count: 3) && cluster.starts.count == 1)
        #expect(waiting.dependencies.map { $0.parentState == .running && !$0.isMet } == [true])
        if end == .canceled { _ = cluster.reply(0, .cancel(parent)) }
        try cluster.finish(parent, code: end == .complete ? 0 : 1)
        cluster.run(for: .milliseconds(200))
        let expected = [end == .complete, true, end == .failed]
        let states = (2...4).map { cluster.state($0) }
        #expect(states == expected.map { $0 ? .running : .canceled })
        let canceled = try cluster.status(FileCluster.task(end == .complete ? 4 : 2), at: 2)
        #expect(canceled.reason.contains("dependency not met: task \(parent)"))
    }

    @Test(arguments: [nil, NodeMutation.ignoresDependencies, .trustsReportedEnds])
    func `nothing starts before the parent's close is committed`(mutation: NodeMutation?) throws {
        let cluster = try FileCluster(2, mutation: mutation)
        cluster[1].stallsFetches = true
        cluster.submit(1, FileCluster.spec(on: 0))
        cluster.submit(2, after(1))
        // The parent is closed in the lock only after its outputs are copied to another node.
        try cluster.finish(parent, AttemptOutputs(files: FileCluster.tree(1)))
        cluster.run(for: .seconds(2))
        #expect(cluster.state(1) == .complete && cluster.hasStarted(2) == (mutation != nil))
        cluster.run(for: .seconds(10))
        #expect(cluster.hasStarted(2))
    }

    @Test func `a link of a chain adds no wait, and a canceled chain ends in full batches`() throws
    {
        let cluster = try FileCluster(3)
        var begin = cluster.now
        cluster.submit(1, FileCluster.plain())
        cluster.run(for: .seconds(5)) { cluster.hasStarted(1) }
        let lone = cluster.now - begin
        cluster.insert(2...300, at: 0) { number in
            var spec = after(number - 1)
            if number == 100 { spec.array = ArraySpec(indices: MemberIndices(1...1_000)) }
            return spec
        }
        cluster.run(for: .seconds(1))
        try cluster.finish(parent)
        begin = cluster.now
        cluster.run(for: .seconds(5)) { cluster.hasStarted(2) }
        #expect(cluster.now - begin <= lone + .milliseconds(30))
        let entries = try cluster.node(0) { $0.lockAppliedIndex }
        try cluster.finish(FileCluster.task(2), code: 1)
        cluster.run(for: .milliseconds(20))
        #expect((3...300).allSatisfy { cluster.state($0) == .canceled })
        #expect(try cluster.node(0) { $0.lockAppliedIndex } - entries < 10)
        #expect(try cluster.status(FileCluster.task(100), at: 0).array?.counts[.canceled] == 1_000)
    }

    /// The graph is so large that recursion would overflow the stack, and quadratic work would
    /// exceed the time limit.
    @Test func `long chains and wide graphs are decided in slices`() {
        var bench = TableBench(seed: 1, count: 1)
        var graph = DependencyGraph(mutation: nil)
        func update(_ number: UInt64) -> [TaskID] {
            let (task, table) = (TableBench.task(number), bench.replicas[0].table)
            var decided = graph.update(task, table.record(task), table).decided
            while graph.hasNews {
                let slice = graph.advance(table, atMost: 100).changes.decided
                #expect(slice.count <= 100)
                decided += slice
            }
            return decided
        }
        // Task 5,000 depends on tasks 1 to 4,096. Each of the next 10,000 tasks depends on its
        // predecessor and, from task 5,002 on, also on task 1.
        for number in 1...4_096 as ClosedRange<UInt64> { bench.submit(number) }
        bench.submit(5_000, after: Array(1...4_096))
        bench.submit(5_001, after: [5_000])
        for number in 5_002...15_000 as ClosedRange<UInt64> {
            bench.submit(number, after: [number - 1, 1])
        }
        #expect((5_000...15_000).flatMap(update).isEmpty)
        let met = (1...4_096).flatMap { (number: UInt64) -> [TaskID] in
            #expect(number < 4_096 || graph.verdict(of: TableBench.task(5_000)) == .waiting)
            bench.close(number, at: 0)
            return update(number)
        }
        #expect(met == [TableBench.task(5_000)])
        let wall = WallTime(milliseconds: 1)
        bench.step(0, .close(met[0], TaskOutcome(kind: .failed), token: nil, wall: wall))
        #expect(update(5_000) == (5_001...15_000).map(TableBench.task))
    }

    @Test(arguments: [nil, NodeMutation.takesUnknownParentAsCollected])
    func `an unknown parent means wait, and a collected one fails`(mutation: NodeMutation?) throws {
        let cluster = try FileCluster(1, mutation: mutation)
        var spec = after(1)
        spec.dependencies[0].birth = BirthDot(origin: BootID(99), sequence: 1)
        cluster.insert(2...2, at: 0) { _ in spec }
        cluster.run(for: .seconds(20))
        #expect(cluster.state(2) == (mutation == nil ? .queued : .failed))
        var births = DotSet()
        births.insert(Dot(origin: 99, sequence: 1))
        try cluster.tellCollected(births, from: 0, to: 0)
        cluster.run(for: .seconds(10))
        let status = try cluster.status(FileCluster.task(2), at: 0)
        #expect(status.state == .failed && status.reason.contains("\(parent) was removed"))
    }

    @Test(arguments: [nil, ""])
    func `a task that has run outlives a collected parent, or keeps its outputs`(upload: String?)
        throws
    {
        let cluster = try FileCluster(1)
        var spec = FileCluster.spec()
        spec.restart = .always
        spec.dependencies = [Dependency(on: parent, .success, upload: upload)]
        spec.dependencies[0].birth = BirthDot(origin: BootID(99), sequence: 1)
        cluster.insert(2...2, at: 0) { _ in spec }
        var row = AttemptRow(
            token: FencingToken(generation: 1, index: 1), session: SessionID(9),
            node: TableBench.id(5), phase: .complete)
        (row.started, row.ended) = (cluster.wallTime(of: 0), cluster.wallTime(of: 0))
        row.reason = OutcomeReason("", outputs: AttemptOutputs(files: FileCluster.tree(1)))
        cluster.drive(0) { node, emit in
            node.act(at: cluster.now, emit: emit) {
                $0.table(.writeAttempt(FileCluster.task(2), row))
            }
        }
        var births = DotSet()
        births.insert(Dot(origin: 99, sequence: 1))
        try cluster.tellCollected(births, from: 0, to: 0)
        cluster.run(for: .seconds(10))
        let status = try cluster.status(FileCluster.task(2), at: 0)
        #expect(status.state == (upload == nil ? .running : .failed))
        #expect(upload == nil || status.outputs.files == FileCluster.tree(1))
    }

    @Test func `a returning node that first sees the parent collected fails nothing`() throws {
        let cluster = try FileCluster(3, isReadable: true)
        var spec = FileCluster.plain(on: 0)
        spec.retention = .seconds(1)
        cluster.submit(1, spec)
        cluster.submit(2, after(1, on: 0))
        cluster.run(for: .seconds(1))
        cluster.stop(2)
        cluster.run(for: .seconds(15))
        try cluster.finish(parent)
        cluster.run(for: .seconds(20))
        #expect(cluster.state(1) == .complete && cluster.state(2) == .running)
        try cluster.finish(FileCluster.task(2))
        cluster.run(for: .seconds(90)) { cluster.state(1) == nil }
        cluster.withholdTable(from: 2)
        try cluster.start(2)
        try cluster.tellCollected(of: 0, to: 2)
        #expect(cluster.state(1, at: 2) == nil && cluster.state(2, at: 2) == .queued)
        // Table sync is blocked, so node 2 can learn the outcome only from the lock.
        cluster.run(for: .seconds(30)) { cluster.state(2, at: 2) != .queued }
        #expect((0...2).allSatisfy { cluster.state(2, at: $0) == .complete })
    }
}

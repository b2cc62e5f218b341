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

/// Tests that submitters' limits delay tasks and refuse submissions, on nodes with one core each.
@Suite struct LimitTests {
    private static func spec(
        of submitter: String = "alice", millis: UInt32 = 100, on node: Int? = nil
    )
        -> TaskSpec
    {
        var spec = FileCluster.plain(on: node)
        (spec.submitter, spec.resources.cpuMillis) = (submitter, millis)
        return spec
    }

    private static func array(_ count: UInt32) -> TaskSpec {
        var spec = spec()
        spec.array = ArraySpec(indices: MemberIndices(1...count))
        return spec
    }

    // MARK: Resources

    @Test(arguments: [LimitKind.gpus, .cpus, .memory])
    func `a burst on idle nodes starts exactly what the limit allows`(kind: LimitKind) throws {
        let cluster = try FileCluster(5) { _, configuration in
            configuration.capacity.counts[ResourceCounts.gpu] = 4
            configuration.devices = (0..<4).map { Device(resource: "gpu", name: "gpu=\($0)") }
        }
        var spec = Self.spec()
        spec.resources.counts[ResourceCounts.gpu] = 1
        let size = kind.amount(in: spec.resources)
        cluster.limit([kind: .atMost(2 * size)])
        cluster.insert(1...40, at: 0) { _ in spec }
        #expect(cluster.startCount(after: .seconds(3)) == 2)
        for ended in 1...4 {
            let (node, id) = try #require(cluster.starts.first { !cluster.hasEnded($0.id.task) })
            cluster.tell(node, .container(id, .exited(ExitStatus(code: 0))))
            cluster.store(AttemptOutputs(), of: id, on: node)
            #expect(cluster.startCount(after: .milliseconds(300)) == 2 + ended)
        }
        cluster.limit([kind: .atMost(5 * size)], at: 3)
        #expect(cluster.startCount(after: .milliseconds(300)) == 9)
    }

    @Test func `an array's chunks keep to the limit`() throws {
        let cluster = try FileCluster(3)
        cluster.limit([.cpus: .atMost(300)])
        cluster.submit(1, Self.array(50))
        #expect(cluster.startCount(after: .seconds(5)) == 3)
        #expect(try cluster.wait(of: FileCluster.task(1), at: 1)?.kind == .userLimit)
        try cluster.finish(cluster.starts[0].id.task)
        #expect(cluster.startCount(after: .milliseconds(300)) == 4)
    }

    @Test func `a limit counts the tasks of one batch across priorities`() throws {
        let cluster = try FileCluster(1)
        cluster.limit([.cpus: .atMost(200)])
        cluster.insert(1...9, at: 0) { number in
            var spec = Self.spec()
            spec.priority = Int32(number)
            return spec
        }
        #expect(cluster.startCount(after: .seconds(2)) == 2)
    }

    @Test func `others pass a long queue, and so do preemptible and smaller tasks`() throws {
        let cluster = try FileCluster(1)
        cluster.limit([.cpus: .atMost(250)])
        cluster.insert(1...1_000, at: 0) { _ in Self.spec() }
        var preemptible = Self.spec(millis: 300)
        preemptible.isPreemptible = true
        cluster.submit(2_001, Self.spec(of: "bob"))
        cluster.submit(2_002, preemptible)
        cluster.run(for: .seconds(1))
        cluster.submit(2_003, Self.spec(millis: 50))
        #expect(cluster.startCount(after: .seconds(1)) == 5)
        #expect((2_001...2_003).allSatisfy(cluster.hasStarted))
        #expect(try cluster.limits(at: 0)?.used[.cpus] == 250)
    }

    @Test func `the queue of a submitter who is over a limit is not searched`() {
        var allowances = LimitAllowances()
        let key = LimitTable.Key(submitter: "alice", kind: .cpus)
        _ = allowances.limits.join(LimitTable.Row(key: key, setting: .atMost(99), stamp: 1))
        var lines = QueueLines()
        lines.limit(to: allowances)
        lines.insert(
            FileCluster.task(1), resources: Self.spec().resources, key: QueueKey(Self.spec()),
            at: .zero, generator: SeededGenerator(seed: 1))
        #expect(!lines.queues[0].mayFit(within: Resources(cpuMillis: .max, memoryBytes: .max)))
    }

    @Test func `a node with a stale table exceeds a limit once`() throws {
        let cluster = try FileCluster(3, isReadable: true)
        cluster.limit([.cpus: .atMost(200)])
        cluster.withholdTable(from: 2)
        cluster.insert(1...10, at: 0) { _ in Self.spec(on: 0) }
        cluster.insert(11...20, at: 2) { _ in Self.spec(on: 2) }
        cluster.run(for: .seconds(20))
        #expect(cluster.starts.count { $0.node == 2 } == 2)
        #expect(cluster.starts.count <= 4)
    }

    @Test func `a denied claim counts until its row arrives`() throws {
        let cluster = try FileCluster(3, isReadable: true)
        cluster.limit([.cpus: .atMost(0)])
        cluster.insert(1...10, at: 0) { _ in Self.spec() }
        cluster.run(for: .seconds(1))
        cluster.loses = { _, _, packet in packet.hasPrefix("table") }
        cluster.limit([.cpus: .atMost(200)])
        #expect(cluster.startCount(after: LimitLedger.rowWait / 2) == 2)
        cluster.loses = nil
        #expect(cluster.startCount(after: .seconds(10)) <= 6)
    }

    @Test func `a lost node's task does not wait for itself, and closes need no allowance`() throws
    {
        let cluster = try FileCluster(3)
        var spec = Self.spec(on: 2)
        spec.restart = .never
        _ = try cluster.launch(spec, as: FileCluster.task(1))
        cluster.limit([.cpus: .atMost(0)], of: nil)
        cluster.submit(2, Self.spec())
        _ = cluster.reply(0, .cancel(FileCluster.task(2)))
        cluster.run(for: .seconds(3))
        #expect(cluster.hasEnded(FileCluster.task(2)))

        let other = try FileCluster(3)
        other.limit([.cpus: .atMost(100)])
        spec.constraints = []
        let (holder, _) = try other.launch(spec, as: FileCluster.task(1))
        other.submit(2, Self.spec())
        other.stop(holder)
        other.run(for: .seconds(60)) { other.hasStarted(2) }
        #expect(other.state(1, at: (holder + 1) % 3) == .lost && other.hasStarted(2))
    }

    @Test func `no room is kept for a task over its limit`() throws {
        let cluster = try FileCluster(1)
        _ = try cluster.launch(Self.spec(of: "bob"), as: FileCluster.task(1))
        var large = Self.spec(millis: 1_000)
        large.priority = 10
        cluster.submit(2, large)
        cluster.run(for: .seconds(61))
        cluster.submit(3, Self.spec(of: "bob"))
        #expect(cluster.startCount(after: .seconds(2)) == 1)
        cluster.limit([.cpus: .atMost(500)])
        #expect(cluster.startCount(after: .seconds(1)) == 2)
        cluster.submit(4, Self.spec(of: "bob"))
        #expect(cluster.startCount(after: .seconds(2)) == 3)
    }

    @Test func `a task over its limit preempts nothing`() throws {
        let cluster = try FileCluster(1)
        var victim = Self.spec(of: "bob", millis: 1_000)
        (victim.isPreemptible, victim.priority) = (true, -1)
        let (_, id) = try cluster.launch(victim, as: FileCluster.task(1))
        cluster.limit([.cpus: .atMost(50)])
        cluster.submit(2, Self.spec())
        let before = cluster[0].commands.count { $0.id == id }
        cluster.run(for: .seconds(20))
        #expect(cluster[0].commands.count { $0.id == id } == before)
        cluster.limit([.cpus: .unset])
        cluster.run(for: .seconds(20))
        #expect(cluster[0].commands.count { $0.id == id } > before)
    }

    // MARK: Unfinished tasks

    @Test func `the task limit refuses tasks, arrays and schedules, but not retries`() throws {
        let cluster = try FileCluster(1)
        cluster.submit(1, Self.array(3))
        cluster.limit([.tasks: .atMost(4)])
        #expect(cluster.submit(2, Self.array(2))?.refusal?.code == .overloaded)
        #expect(cluster.submit(2, Self.array(5))?.refusal?.message.contains("split it") == true)
        #expect(cluster.submit(2, Self.spec())?.refusal == nil)
        #expect(cluster.submit(2, Self.spec())?.refusal == nil)
        let message = cluster.submit(3, Self.spec())?.refusal?.message
        #expect(message?.contains("alice over the limit of 4 unfinished tasks (4 now)") == true)
        var schedule = FileCluster.scheduled("0 0 1 1 *")
        schedule.submitter = "alice"
        func add() -> NodeReply? { cluster.add(schedule, as: FileCluster.task(9)) }
        #expect(add()?.refusal?.message.hasPrefix("the schedule would put") == true)
        var preemptible = Self.spec()
        preemptible.isPreemptible = true
        #expect(cluster.submit(4, preemptible)?.refusal == nil)
        #expect(cluster.submit(5, Self.spec(of: "bob"))?.refusal == nil)

        cluster.run(for: .seconds(2))
        let chunk = cluster.starts.map(\.id.task).first {
            cluster.createdSpec(of: $0)?.chunk != nil
        }
        try cluster.finish(try #require(chunk))
        cluster.run(for: .seconds(2))
        #expect(add()?.copies == 1)
        #expect(cluster.submit(3, Self.spec())?.refusal?.code == .overloaded)
        _ = cluster.reply(0, .cancel(FileCluster.task(1)))
        #expect(try cluster.limits(at: 0)?.used[.tasks] == 2)
    }

    // MARK: Replication

    @Test func `a submitter's limits override the defaults one by one`() throws {
        let cluster = try FileCluster(1)
        cluster.limit([.gpus: .atMost(1), .cpus: .atMost(2), .tasks: .atMost(3)], of: nil)
        cluster.limit([.gpus: .atMost(4), .cpus: .unlimited])
        #expect(try cluster.limits(at: 0)?.limits == [.gpus: 4, .tasks: 3])
        cluster.limit([.gpus: .unset])
        #expect(try cluster.limits(at: 0)?.limits == [.gpus: 1, .tasks: 3])
        #expect(cluster.limit([.gpus: .unset])?.refusal?.code == .notFound)
        #expect(cluster.limit([:])?.refusal?.code == .invalid)
        #expect(cluster.limit([.gpus: .unlimited], of: "")?.refusal?.code == .invalid)
    }

    @Test func `limits survive a restart, reach a new node, and merge after a partition`() throws {
        let cluster = try FileCluster(3, isReadable: true)
        cluster.limit([.gpus: .atMost(1), .tasks: .atMost(9)])
        cluster.loses = { _, _, packet in packet.hasPrefix("limits") }
        cluster.limit([.gpus: .atMost(2), .cpus: .atMost(7)], at: 0)
        cluster.run(for: .seconds(1))
        cluster.limit([.gpus: .atMost(3), .tasks: .unset], at: 1)
        cluster.stop(1)
        try cluster.start(1)
        #expect(try cluster.limits(at: 1)?.limits == [.gpus: 3])
        cluster.loses = nil
        cluster.run(for: .seconds(30))
        try cluster.add()
        cluster.run(for: .milliseconds(100))
        for index in 0..<4 {
            #expect(try cluster.limits(at: index)?.limits == [.gpus: 3, .cpus: 7], "node \(index)")
        }
    }

    @Test func `rows join in any order, up to the bound`() throws {
        func row(_ name: Int, _ setting: LimitSetting, _ stamp: UInt64 = 1) -> LimitTable.Row {
            LimitTable.Row(
                key: LimitTable.Key(submitter: "u\(name)", kind: .gpus), setting: setting,
                stamp: stamp)
        }
        let rows = [row(0, .unset), row(0, .atMost(1)), row(1, .atMost(2)), row(1, .unset, 2)]
        var (table, reversed) = (LimitTable(), LimitTable())
        for row in rows { _ = table.join(row) }
        for row in rows.reversed() { _ = reversed.join(row) }
        #expect(table.rows == reversed.rows && table.fingerprint == reversed.fingerprint)
        for name in 2..<LimitTable.countMax { _ = table.join(row(name, .unset)) }
        #expect(table.count == LimitTable.countMax)
        let time = WallTime(milliseconds: 0)
        let change = try table.rows(
            for: LimitChange(submitter: "u1", [.gpus: .atMost(1)]), at: time)
        #expect(change.map(\.stamp) == [3])
        #expect(throws: Refusal.self) {
            try table.rows(for: LimitChange(submitter: "new", [.gpus: .atMost(1)]), at: time)
        }
        let isJoined = table.join(row(-1, .unset))
        #expect(!isJoined)
    }
}

extension FileCluster {
    fileprivate func limits(at index: Int) throws -> LimitStatus? {
        try node(index) { $0.limitReport.submitters.first { $0.submitter == "alice" } }
    }

    fileprivate func startCount(after span: Duration) -> Int {
        run(for: span)
        return starts.count
    }

    fileprivate func hasEnded(_ task: TaskID) -> Bool {
        (try? node(0) { $0.hasEnded(task) }) == true
    }
}

import Model
import TestSupport
import Testing

@testable import Cluster
@testable import ClusterHarness

/// Holds, places, priorities and throttles of tasks that wait.
@Suite struct QueueUpdateTests {
    private let task = FileCluster.task(1)

    @Test func `a held task does not start until it is released`() throws {
        let cluster = try FileCluster(3)
        let blocker = try cluster.block(1, with: 9)
        cluster.submit(1, FileCluster.plain(on: 1))
        let hold = try cluster.update(task, at: 2) { $0.isHeld = true }
        #expect(try cluster.effect(of: hold, on: task).state == .inEffect)
        cluster.end(blocker)
        cluster.pass(15)
        #expect(!cluster.hasStarted(1))
        #expect(try cluster.node(0) { $0.waits(at: cluster.now).wait(of: task)?.kind } == .held)
        try cluster.update(task) { $0.isHeld = false }
        cluster.pass(5)
        #expect(cluster.hasStarted(1))
    }

    @Test func `a hold that loses the race with a claim says so, and stops nothing`() throws {
        let cluster = try FileCluster(3, isReadable: true)
        let blocker = try cluster.block(1, with: 9)
        cluster.submit(1, FileCluster.plain(on: 1))
        cluster.pass(1)
        cluster.withholdTable(from: 1)
        let hold = try cluster.update(task) { $0.isHeld = true }
        cluster.end(blocker)
        cluster.pass(5)
        cluster.mend()
        cluster.pass(15)
        let effect = try cluster.effect(of: hold, on: task)
        #expect(effect.state == .void && effect.message.hasPrefix("it has started"))
        #expect(cluster.state(1) == .running)
    }

    @Test func `a task that is held while its node fetches its files is queued again`() throws {
        let cluster = try FileCluster(2)
        cluster.put(FileCluster.tree(1), on: 0)
        cluster[1].stallsFetches = true
        cluster.submit(1, FileCluster.spec(inputs: FileCluster.tree(1), on: 1))
        cluster.pass(5) { cluster.state(1) == .claimed }
        let hold = try cluster.update(task) { $0.isHeld = true }
        cluster.pass(2)
        #expect(cluster.state(1) == .queued && !cluster.hasStarted(1))
        #expect(try cluster.effect(of: hold, on: task).state == .inEffect)
    }

    @Test func `a held task with ranks starts none of them`() throws {
        let cluster = try FileCluster.forRanks(3)
        var spec = FileCluster.ranked(2)
        spec.isHeld = true
        cluster.submit(1, spec)
        cluster.pass(15)
        #expect(cluster.starts.isEmpty)
        try cluster.update(task) { $0.isHeld = false }
        #expect(try cluster.ranks(2, of: 1).count == 2)
    }

    @Test func `first goes ahead of its owner's tasks, and takes nobody else's turn`() throws {
        func order(withFirst: Bool) throws -> (names: [String?], position: Int?) {
            let busy = try BusyCluster(1)
            try busy.launch(BusyCluster.task(cores: 4, seconds: 8))
            busy.submit(6) { BusyCluster.task(cores: 4, seconds: 1, by: $0 < 3 ? "ana" : "ben") }
            let test = busy.submit(BusyCluster.task(cores: 4, seconds: 1))
            if withFirst { try busy.cluster.update(test) { $0.isFirst = true } }
            busy.run(for: 60) { busy.runs.count == 8 }
            let own = busy.runs.dropFirst().filter { $0.spec.submitter == "ana" }
            return (busy.runs.map(\.spec.submitter), own.firstIndex { $0.id.task == test })
        }
        let (usual, first) = (try order(withFirst: false), try order(withFirst: true))
        #expect(usual.position == 3 && first.position == 0)
        #expect(first.names == usual.names)
    }

    @Test func `a task with first goes ahead of its owner's array`() throws {
        let cluster = try FileCluster(1)
        var (sweep, test) = (FileCluster.array(34, on: 0), FileCluster.plain())
        (sweep.resources.cpuMillis, test.resources.cpuMillis) = (1_000, 1_000)
        test.firstSince = WallTime(milliseconds: 0)
        cluster.submit(1, sweep)
        cluster.pass(3)
        cluster.submit(2, test)
        cluster.end(try #require(cluster.starts.first))
        cluster.pass(3)
        #expect(cluster.starts.map(\.id.task).last == FileCluster.task(2))
    }

    @Test func `a task whose priority is lowered lets later ones pass`() throws {
        let busy = try BusyCluster(1)
        try busy.launch(BusyCluster.task(cores: 4, seconds: 6))
        let early = busy.submit(3) { _ in BusyCluster.task(cores: 4, seconds: 1) }
        try busy.cluster.update(early) { $0.priority = -1 }
        busy.run(for: 30) { busy.runs.count == 4 }
        #expect(busy.runs.count == 4 && busy.runs.last?.id.task == early)
    }

    @Test func `an array follows its throttle up and down, and runs each member once`() throws {
        let cluster = try FileCluster(2)
        var spec = FileCluster.array(12, on: 1)
        spec.array?.parallelMax = 2
        (spec.parallelCeiling, spec.resources.cpuMillis) = (4_096, 100)
        cluster.submit(1, spec)
        cluster.pass(5)
        #expect(cluster.starts.count == 2)
        try cluster.update(task) { $0.parallelMax = 5 }
        cluster.pass(5)
        #expect(cluster.starts.count == 5)
        try cluster.update(task) { $0.parallelMax = 1 }
        for ended in 0..<12 {
            #expect(cluster.starts.count == max(5, ended + 1))
            cluster.end(try #require(cluster.starts.dropFirst(ended).first))
            cluster.pass(2)
        }
        #expect(Set(cluster.starts.map(\.id.task)).count == 12 && cluster.state(1) == .complete)
    }

    @Test(arguments: [nil, NodeMutation.endsArrayAtThrottle])
    func `a canceled array waits for members beyond its lowered throttle`(mutation: NodeMutation?)
        throws
    {
        let cluster = try FileCluster(2, mutation: mutation)
        var spec = FileCluster.array(6, on: 1)
        spec.array?.parallelMax = 3
        (spec.parallelCeiling, spec.resources.cpuMillis) = (6, 100)
        cluster.submit(1, spec)
        cluster.pass(5)
        try cluster.update(task) { $0.parallelMax = 1 }
        _ = cluster.reply(0, .cancel(task))
        cluster.pass(1)
        let late = try #require(
            cluster.starts.first { cluster.createdSpec(of: $0.id.task)?.chunk?.number == 2 })
        for member in cluster.starts where member.id != late.id { cluster.end(member, code: 143) }
        cluster.pass(5)
        #expect((cluster.state(1) == .canceled) == (mutation != nil))
        cluster.end(late, code: 143)
        cluster.pass(5)
        #expect(cluster.state(1) == .canceled)
    }

    @Test func `a held array finishes its running members, and starts no more`() throws {
        let cluster = try FileCluster(2)
        var spec = FileCluster.array(3, on: 1)
        spec.resources.cpuMillis = 1_000
        cluster.submit(1, spec)
        cluster.pass(5)
        let hold = try cluster.update(task) { $0.isHeld = true }
        #expect(try cluster.effect(of: hold, on: task).message.contains("1 running member"))
        cluster.end(try #require(cluster.starts.first))
        cluster.pass(10)
        #expect(cluster.starts.count == 1)
        try cluster.update(task) { $0.isHeld = false }
        cluster.pass(5)
        #expect(cluster.starts.count == 2)
    }

    @Test func `every node shows who has changed and who has canceled a task`() throws {
        let cluster = try FileCluster(3)
        _ = try cluster.launch(FileCluster.plain(on: 1), as: task)
        try cluster.update(task, by: "ana") { $0.priority = -2 }
        _ = cluster.reply(1, .cancel(task, by: "ben"))
        cluster.pass(2)
        #expect(try cluster.status(task, at: 2).changes.map(\.author) == ["ana", "ben"])
        #expect(throws: Refusal.self) { try cluster.update(task) { $0.priority = -3 } }
    }

    @Test(.slow) func `a task has a latest start only while those in its way have time limits`()
        throws
    {
        let busy = try BusyCluster(1)
        let running = try busy.launch(BusyCluster.task(cores: 4, timeout: 100))
        busy.submit(BusyCluster.task(cores: 4, timeout: 200))
        let last = busy.submit(BusyCluster.task(cores: 4))
        busy.run(for: 1)
        func latest() throws -> Duration? {
            try busy.cluster.node(0) { $0.latestStarts(at: busy.cluster.now).time(of: last) }
                .map { $0 - busy.cluster.wallTime(of: 0) }
        }
        let grace = BusyCluster.task().grace * 2
        let wait = try #require(try latest()) - grace
        #expect((.seconds(296)...(.seconds(300))).contains(wait))
        try busy.cluster.update(running) { $0.timeLimit = .zero }
        #expect(try latest() == nil)
        try busy.cluster.update(running) { $0.timeLimit = .seconds(20) }
        let bound = try #require(try latest())
        let seconds = try #require(busy.secondsUntilStart(of: last, within: 300))
        #expect(seconds > 200 && seconds <= bound.seconds)
    }

    @Test(.slow) func `parents and a throttle count towards the latest start`() throws {
        let busy = try BusyCluster(1)
        func timed(after parent: TaskID? = nil) -> TaskSpec {
            var spec = BusyCluster.task(timeout: 20)
            spec.grace = .seconds(2)
            spec.dependencies = parent.map { [Dependency(on: $0, .any)] } ?? []
            return spec
        }
        func wait(of task: TaskID) throws -> Double? {
            try busy.cluster.node(0) { $0.latestStarts(at: busy.cluster.now).time(of: task) }
                .map { ($0 - busy.cluster.wallTime(of: 0)).seconds }
        }
        var sweep = timed()
        sweep.array = ArraySpec(indices: MemberIndices(1...3))
        sweep.array?.parallelMax = 1
        let (array, first) = (busy.submit(sweep), busy.submit(timed()))
        let second = busy.submit(timed(after: first))
        let third = busy.submit(timed(after: second))
        let unbounded = busy.submit(timed(after: busy.submit(BusyCluster.task())))
        busy.run(for: 2)
        #expect((20...22).contains(try #require(try wait(of: array))))
        #expect(try wait(of: unbounded) == nil)
        let bound = try #require(try wait(of: third))
        let seconds = try #require(busy.secondsUntilStart(of: third, within: 100))
        #expect(seconds <= bound && bound <= 44)
    }

    @Test(.slow) func `a task behind its owner's array starts by its latest start`() throws {
        let busy = try BusyCluster(2)
        var sweep = BusyCluster.task(cores: 2, timeout: 3, on: 1)
        (sweep.array, sweep.grace) = (ArraySpec(indices: MemberIndices(1...34)), .seconds(2))
        busy.submit(sweep)
        busy.run(for: 2)
        let test = busy.submit(BusyCluster.task(cores: 2, on: 1))
        let start = try busy.cluster.node(0) {
            $0.latestStarts(at: busy.cluster.now).time(of: test)
        }
        let bound = try #require(start) - busy.cluster.wallTime(of: 0)
        let seconds = try #require(busy.secondsUntilStart(of: test, within: 200))
        #expect(seconds > 20 && seconds <= bound.seconds)
    }
}

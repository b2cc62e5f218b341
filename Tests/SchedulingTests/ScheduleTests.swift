import Cron
import Model
import TestSupport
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

/// Tests which runs of a schedule start and which are skipped, in a simulated cluster.
@Suite struct ScheduleTests {
    private static let id = FileCluster.schedule
    private static let year: Int64 = 525_600

    private func cluster(
        _ count: Int = 3, _ spec: TaskSpec = FileCluster.scheduled(), mutation: NodeMutation? = nil
    ) throws -> FileCluster {
        let cluster = try FileCluster(count, mutation: mutation, isReadable: true)
        try #require(cluster.add(spec)?.copies == min(count, 3))
        return cluster
    }

    // MARK: Starting and skipping

    @Test(.slow) func `a run starts once at its time, and only runs are listed as tasks`() throws {
        var spec = FileCluster.scheduled("*/5 * * * *")
        (spec.submitter, spec.priority, spec.labels) = ("ada", -3, ["team=a"])
        let cluster = try cluster(3, spec)
        cluster.jump(to: 4, second: 50, wait: 9)
        #expect(cluster.starts.isEmpty)
        #expect(try cluster.scheduleStatus().nextRun == WallTime(milliseconds: 300_000))
        cluster.run(for: .seconds(3))
        #expect(cluster.startedMinutes == [5])
        spec.scheduleRole = .run(schedule: Self.id, number: 1, due: LocalMinute(5))
        spec.environment = ["MAGPIE_DUE_TIME=1970-01-01T00:05:00.000Z"]
        #expect(cluster.createdSpec(of: FileCluster.run(5)) == spec)
        #expect(try cluster.scheduleStatus(at: 2).lastRun?.state == .running)
        #expect(try cluster.node(1) { $0.taskCounts.values.reduce(0, +) } == 1)
        #expect(try cluster.node(1) { $0.task(Self.id) == nil && $0.find("\(Self.id)").isEmpty })
        let reply = cluster.reply(1, .cancelMatching(TaskFilter(names: [], labels: ["team=a"])))
        guard case .canceled([FileCluster.run(5)])? = reply else {
            throw Refusal(.invalid, "\(String(describing: reply))")
        }
        #expect(try !cluster.scheduleStatus().isRemoved)
    }

    @Test(
        .slow,
        arguments: [
            (ScheduleSpec.Overlap.forbid, nil), (.allow, nil),
            (.forbid, NodeMutation.startsOverlappingRuns),
        ])
    func `under forbid only the latest blocked run starts, when the earlier one has ended`(
        overlap: ScheduleSpec.Overlap, mutation: NodeMutation?
    ) throws {
        let cluster = try cluster(
            3, FileCluster.scheduled("* * * * *", overlap), mutation: mutation)
        for minute: Int64 in 1...4 { cluster.jump(to: minute, wait: 4) }
        guard overlap == .forbid, mutation == nil else {
            #expect(cluster.startedMinutes == [1, 2, 3, 4])
            return
        }
        #expect(try cluster.scheduleStatus().obstacle?.contains("\(FileCluster.run(1))") == true)
        try cluster.finish(FileCluster.run(1))
        cluster.run(for: .seconds(10))
        #expect(cluster.startedMinutes == [1, 4])
        #expect(try cluster.skips() == [2: RunSkip(.overlap, count: 2)])
    }

    @Test(.slow, arguments: [(20, [year]), (40, [])] as [(Int64, [Int64])])
    func `a year of downtime costs one close, and the latest run starts within its deadline`(
        lateSeconds: Int64, started: [Int64]
    ) throws {
        var spec = FileCluster.scheduled()
        spec.schedule?.deadline = .seconds(35)
        let cluster = try cluster(5, spec)
        var requests = 0
        cluster.loses = { _, _, packet in
            if packet.hasPrefix("lock request"), packet.contains("acquire") { requests += 1 }
            return false
        }
        cluster.jump(to: Self.year, second: lateSeconds)
        #expect(cluster.startedMinutes == started)
        var skips: [Int64: RunSkip] = [1: RunSkip(.missed, count: UInt64(Self.year) - 1)]
        if started.isEmpty { skips[Self.year] = RunSkip(.deadline) }
        #expect(try cluster.skips(at: 4) == skips)
        #expect(requests <= 3)
    }

    @Test func `runs that no node can take do not pile up`() throws {
        let cluster = try cluster(1, FileCluster.scheduled("* * * * *", .allow, on: 7))
        for minute: Int64 in 1...3 { cluster.jump(to: minute) }
        #expect(try cluster.scheduleStatus().openRuns == [FileCluster.run(3)])
        #expect(try cluster.skips() == [1: RunSkip(.missed), 2: RunSkip(.missed)])
    }

    /// Node 2 starts the run, and is lost before any other replica learns of it.
    @Test(.slow, arguments: [nil, NodeMutation.skipsStartedRuns])
    func `a run that has started is never recorded as skipped`(mutation: NodeMutation?) throws {
        let cluster = try cluster(3, FileCluster.scheduled(on: 2), mutation: mutation)
        cluster.loses = { sender, _, packet in sender == 2 && packet.hasPrefix("table") }
        cluster.jump(to: 1)
        #expect(cluster.startedMinutes == [1])
        cluster.stop(2)
        cluster.jump(to: 2, wait: 50)
        let run = try #require(try cluster.node(0) { $0.table.record(FileCluster.run(1)) })
        #expect(run.state == (mutation == nil ? .lost : .canceled))
    }

    /// Clocks go forward from 02:00 to 03:00 on the first day, and back on the second.
    @Test func `a skipped local time fires after the gap, and a repeated one fires once`() throws {
        let cluster = try FileCluster(1)
        cluster[0].zones["Test"] = ZoneRules(transitions: [
            .init(at: WallTime(milliseconds: 120 * 60_000), offsetSeconds: 3_600),
            .init(at: WallTime(milliseconds: 1_560 * 60_000), offsetSeconds: 0),
        ])
        var spec = FileCluster.scheduled("30 2 * * *", .allow)
        spec.schedule?.zone = "Test"
        cluster.add(spec)
        for (minute, count): (Int64, Int) in [
            (119, 0), (120, 1), (1_529, 1), (1_530, 2), (1_590, 2),
        ] {
            cluster.jump(to: minute)
            #expect(cluster.starts.count == count, "at minute \(minute)")
        }
        #expect(cluster.startedMinutes == [150, 1_590])
    }

    // MARK: Stale nodes and wrong clocks

    @Test(.slow, arguments: [nil, NodeMutation.trustsRunRows])
    func `a wrong clock or an early record starts nothing, and uses up no run`(
        mutation: NodeMutation?
    ) throws {
        let cluster = try cluster(mutation: mutation)
        _ = cluster.reply(0, .schedule(.pause(Self.id)))
        cluster.jump(to: Self.year, on: [2], wait: 1)
        var other = FileCluster.scheduled()
        other.name = "other"
        #expect(cluster.add(other, as: FileCluster.task(2), at: 2)?.refusal?.code == .unavailable)
        #expect(cluster.reply(2, schedule: .resume(Self.id))?.refusal?.code == .unavailable)
        _ = cluster.reply(0, schedule: .resume(Self.id))
        cluster.run(for: .seconds(5))
        #expect(try cluster.scheduleStatus(at: 2).obstacle?.contains("ahead of") == true)
        #expect(try cluster.scheduleStatus().lastRun == nil)
        let spec = try cluster.scheduleStatus().spec
        let run = try #require(spec.schedule.flatMap { RunCalendar(Self.id, $0) })
            .submission(1, due: LocalMinute(1), spec: spec, time: WallTime(milliseconds: 60_000))
        cluster.drive(2) { node, emit in
            let write = ScheduleWrite(kind: .run(FileCluster.run(1), run))
            node.act(at: cluster.now, emit: emit) { $0.table(.schedule(write)) }
        }
        cluster.run(for: .seconds(5))
        #expect(cluster.starts.isEmpty == (mutation == nil))
        cluster.jump(to: 1, on: [0, 1])
        #expect(try cluster.startedMinutes == [1] && cluster.skips().isEmpty)
    }

    @Test func `a node that lacks the zone decides nothing until it has it`() throws {
        let cluster = try FileCluster(1)
        cluster[0].zones = [:]
        cluster.add(FileCluster.scheduled("5 * * * *"))
        cluster.jump(to: 5)
        #expect(try cluster.scheduleStatus().obstacle?.contains("time zone UTC") == true)
        #expect(try cluster.scheduleStatus().lastRun == nil)
        cluster[0].zones["UTC"] = .utc
        cluster.run(for: .seconds(60))
        #expect(cluster.startedMinutes == [5])
    }

    /// A minute later the client retries at node 2, which does not know the schedule yet.
    @Test(.slow)
    func `a schedule accepted twice with different starts runs each minute once`()
        throws
    {
        let cluster = try FileCluster(3, isReadable: true)
        cluster.loses = { ($0 == 2 || $1 == 2) && $2.hasPrefix("table") }
        let spec = FileCluster.scheduled("* * * * *", .allow)
        cluster.add(spec)
        cluster.jump(to: 1)
        cluster.add(spec, at: 2)
        cluster.jump(to: 2)
        cluster.loses = nil
        for minute: Int64 in 3...4 { cluster.jump(to: minute) }
        #expect(cluster.startedMinutes == [1, 2, 3, 4])
        #expect(cluster.add(spec, at: 1)?.copies == 3)
    }

    @Test(.slow) func `a run waits for one that predates the start its node knows`() throws {
        let cluster = try FileCluster(3, isReadable: true)
        cluster.loses = { $0 == 2 && $2.contains("\(FileCluster.schedule)") }
        cluster.add(FileCluster.scheduled(), at: 2)
        cluster.jump(to: 1)
        cluster.add(FileCluster.scheduled())
        cluster.jump(to: 2)
        #expect(cluster.startedMinutes == [1])
        try cluster.finish(FileCluster.run(1))
        cluster.run(for: .seconds(5))
        #expect(cluster.startedMinutes == [1, 2])
    }

    /// Node 2 reaches the lock, but hears nothing of the first submission or of its run.
    @Test func `runs do not overlap while two nodes disagree on the first one`() throws {
        let cluster = try FileCluster(3, isReadable: true)
        cluster.loses = { ($0 == 2 || $1 == 2) && $2.hasPrefix("table") }
        cluster.add(FileCluster.scheduled())
        cluster.jump(to: 1)
        cluster.add(FileCluster.scheduled(), at: 2)
        cluster.jump(to: 2, wait: 10)
        #expect(try cluster.node(2) { $0.task(FileCluster.run(2))?.state } == .queued)
        #expect(cluster.startedMinutes == [1])
        try cluster.finish(FileCluster.run(1))
        cluster.run(for: .seconds(10))
        #expect(cluster.startedMinutes == [1, 2])
    }

    /// Node 2 accepts the schedule first, and is down when the first run is due.
    @Test(.slow)
    func `the earlier of two start times wins, and its skip spares the later one's runs`()
        throws
    {
        let cluster = try FileCluster(3, isReadable: true)
        cluster.loses = { sender, _, packet in sender == 2 && packet.hasPrefix("table") }
        let spec = FileCluster.scheduled("* * * * *", .allow)
        cluster.add(spec, at: 2)
        cluster.stop(2)
        cluster.jump(to: 2)
        cluster.add(spec)
        for minute: Int64 in 3...4 { cluster.jump(to: minute) }
        cluster.loses = nil
        try cluster.start(2)
        cluster.run(for: .seconds(20))
        #expect(cluster.startedMinutes == [3, 4])
        #expect(try cluster.skips() == [1: RunSkip(.missed, count: 2)])
    }

    /// Node 2 is the only node that can run the schedule; it receives the lock's replies, but no
    /// table updates.
    @Test(
        .slow, arguments: [(nil, false), (nil, true), (NodeMutation.removesScheduleOnFlag, false)])
    func `a stale node starts no run of a removed schedule`(
        mutation: NodeMutation?, isCollected: Bool
    ) throws {
        var spec = FileCluster.scheduled(on: 2)
        if isCollected { spec.retention = .seconds(1) }
        let cluster = try cluster(3, spec, mutation: mutation)
        cluster.stop(2)
        _ = cluster.reply(0, .schedule(.remove(Self.id)))
        cluster.run(for: .seconds(30))
        #expect(try cluster.node(1) { $0.scheduleList(at: cluster.now) }.isEmpty)
        #expect(try cluster.node(1) { $0.taskCounts.values.allSatisfy { $0 == 0 } })
        #expect(try cluster.node(1) { $0.table.openTasks.isEmpty })
        #expect(try cluster.node(1) { $0.table.records.isEmpty } == isCollected)
        cluster.withholdTable(from: 2)
        try cluster.start(2)
        cluster.run(for: .seconds(10))
        for minute: Int64 in 1...2 { cluster.jump(to: minute) }
        #expect(cluster.starts.isEmpty == (mutation == nil))
        guard isCollected else { return }
        // The stale node must be able to remove the schedule by itself, in case the other replicas
        // are lost.
        _ = cluster.reply(2, .schedule(.remove(Self.id)))
        cluster.run(for: .seconds(30))
        #expect(try cluster.node(2) { $0.table.openTasks.isEmpty })
        cluster.withholdTable(from: nil)
        cluster.run(for: .seconds(10))
        #expect(try cluster.node(2) { $0.table.records.isEmpty })
        #expect(cluster.add(spec)?.refusal?.code == .conflict)
    }

    // MARK: Pausing, and manual runs

    @Test(.slow, arguments: [nil, NodeMutation.firesPausedRuns])
    func `a pause survives restarts, and its runs do not start on resume`(mutation: NodeMutation?)
        throws
    {
        let cluster = try cluster(mutation: mutation)
        _ = cluster.reply(1, .schedule(.pause(Self.id)))
        cluster.run(for: .seconds(1))
        for index in 0..<3 { cluster.stop(index) }
        for index in 0..<3 { try cluster.start(index) }
        cluster.jump(to: Self.year, wait: 20)
        #expect(try cluster.scheduleStatus(at: 2).isPaused && cluster.skips().isEmpty)
        _ = cluster.reply(2, schedule: .resume(Self.id))
        cluster.run(for: .seconds(10))
        #expect(cluster.starts.isEmpty == (mutation == nil))
        guard mutation == nil else { return }
        cluster.jump(to: Self.year + 1)
        #expect(cluster.startedMinutes == [Self.year + 1])
        #expect(try cluster.skips() == [1: RunSkip(.paused, count: UInt64(Self.year))])
    }

    @Test func `pauses and resumes that did not see each other converge`() {
        let paused = PauseRegister().paused
        let resumed = paused.resumed(at: WallTime(milliseconds: 9))
        for (other, isPaused) in [(paused, false), (paused.paused, true), (resumed.paused, true)] {
            var (left, right) = (resumed, other)
            left.join(other)
            right.join(resumed)
            #expect(left == right && left.isPaused == isPaused && left.resumed == resumed.resumed)
        }
    }

    @Test(.slow) func `under forbid manual and scheduled runs take turns`() throws {
        let cluster = try cluster()
        func runNow(_ number: UInt64) -> NodeReply? {
            cluster.reply(
                1, .schedule(.runNow(Self.id, id: FileCluster.task(number), ack: .majority)))
        }
        cluster.jump(to: 1)
        #expect(runNow(2)?.copies != nil && runNow(2)?.copies != nil)
        #expect(runNow(3)?.refusal?.code == .conflict)
        cluster.run(for: .seconds(10))
        let waitsFor = try cluster.status(FileCluster.task(2), at: 0).waitsFor
        #expect(!cluster.hasStarted(2) && waitsFor?.contains("forbids overlap") == true)
        try cluster.finish(FileCluster.run(1))
        cluster.jump(to: 2)
        #expect(cluster.hasStarted(2) && cluster.startedMinutes == [1])
        let asked = try cluster.status(FileCluster.task(2), at: 0).submitted
        let variables = cluster.createdSpec(of: FileCluster.task(2))?.environment
        #expect(variables == ["MAGPIE_DUE_TIME=\(asked)"])
        try cluster.finish(FileCluster.task(2))
        cluster.run(for: .seconds(5))
        #expect(cluster.startedMinutes == [1, 2])
    }

    // MARK: Refusals

    @Test func `what can't be a schedule is refused with the cause`() throws {
        let cluster = try cluster(1)
        let changes: [(String, (inout TaskSpec) -> Void)] = [
            ("exists already", { _ in }), ("needs a name", { $0.name = nil }),
            ("61", { $0.schedule?.cron = "61 * * * *" }),
            ("array", { $0.array = ArraySpec(indices: MemberIndices(1...2)) }),
            ("standard input", { $0.options.hasInput = true }),
            ("--at", { $0.notBefore = WallTime(milliseconds: 1) }),
            ("never end", { $0.restart = .always }),
            ("too short", { $0.schedule?.deadline = .seconds(1) }),
            ("depend", { $0.dependencies = [Dependency(on: Self.id, .any)] }),
        ]
        for (cause, change) in changes {
            var spec = FileCluster.scheduled()
            change(&spec)
            let message = cluster.add(spec, as: FileCluster.task(2))?.refusal?.message
            #expect(message?.contains(cause) == true, "\(cause)")
        }
        let dependent = FileCluster.plain(after: [Dependency(on: Self.id, .any)])
        for spec in [FileCluster.scheduled(), dependent] {
            #expect(cluster.submit(2, spec)?.refusal?.code == .invalid)
        }
        _ = cluster.reply(0, .schedule(.remove(Self.id)))
        #expect(cluster.reply(0, .schedule(.pause(Self.id)))?.refusal?.code == .notFound)
        #expect(cluster.add(FileCluster.scheduled(), as: FileCluster.task(2))?.copies == 1)
    }
}

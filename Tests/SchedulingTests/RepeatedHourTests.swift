import CRDT
import Cron
import Lock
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

/// Tests schedules in a time zone whose clocks go back from 03:00 to 02:00, at 02:00 UTC (minute
/// 120).
@Suite struct RepeatedHourTests {
    private static let id = FileCluster.schedule
    private static let zone = ZoneRules(
        offsetSeconds: 3_600, transitions: [.init(at: time(120), offsetSeconds: 0)])

    private static func time(_ minute: Int64) -> WallTime {
        WallTime(milliseconds: minute * 60_000)
    }

    private func cluster(
        _ count: Int, _ cron: String, _ overlap: ScheduleSpec.Overlap = .allow,
        addedAt minute: Int64 = 50, on node: Int? = nil
    ) throws -> FileCluster {
        let cluster = try FileCluster(count, isReadable: true)
        for machine in cluster.machines { machine.zones["Test"] = Self.zone }
        cluster.jump(to: minute, wait: 3)
        var spec = FileCluster.scheduled(cron, overlap, on: node)
        spec.schedule?.zone = "Test"
        try #require(cluster.add(spec)?.copies != nil)
        return cluster
    }

    /// The due time that each started run was given, in minutes of UTC.
    private func started(_ cluster: FileCluster) -> [Int64] {
        let told = cluster.starts.map { cluster.createdSpec(of: $0.id.task)?.environment }
        return (0..<Int64(400)).flatMap { minute in
            let variables = ["MAGPIE_DUE_TIME=\(Self.time(minute))"]
            return told.filter { $0 == variables }.map { _ in minute }
        }
    }

    private func skips(_ cluster: FileCluster) throws -> [RunSkip] {
        try cluster.node(0) { $0.table.runs(of: Self.id) }.compactMap(\.skip)
    }

    @Test(
        arguments: [
            ("*/30 * * * *", [60, 90, 120, 150, 180]), ("@hourly", [60, 120, 180]),
            ("0 */2 * * *", [60, 120]), ("*/30 2 * * *", [60, 90, 120, 150]),
            ("0,30 2 * * *", [60, 90]), ("0 1-5 * * *", [60, 180]), ("0 */3 * * *", [180]),
        ] as [(String, [Int64])])
    func `a wildcard schedule runs through the repeated hour, and a fixed time runs once`(
        cron: String, minutes: [Int64]
    ) throws {
        let cluster = try cluster(3, cron)
        for minute in stride(from: Int64(60), through: 180, by: 30) {
            if let next = minutes.first(where: { $0 >= minute }) {
                #expect(try cluster.scheduleStatus(at: 1).nextRun == Self.time(next))
            }
            cluster.jump(to: minute, wait: 4)
        }
        #expect(try started(cluster) == minutes && skips(cluster).isEmpty)
        let ids = try cluster.node(2) { $0.table.runs(of: Self.id) }
        #expect(ids.map(\.submitted) == minutes.map(Self.time))
        #expect(try cluster.scheduleStatus().lastRun?.time == minutes.last.map(Self.time))
    }

    @Test(
        arguments: [(100, [120, 150, 180]), (130, [150, 180]), (160, [180])] as [(Int64, [Int64])])
    func `a schedule that is added in the repeated hour has only later runs`(
        added: Int64, minutes: [Int64]
    ) throws {
        let cluster = try cluster(1, "*/30 * * * *", addedAt: added)
        for minute in minutes { cluster.jump(to: minute, wait: 4) }
        #expect(try started(cluster) == minutes && skips(cluster).isEmpty)
    }

    @Test(arguments: [(120, [69]), (140, [69, 20]), (190, [69, 60, 10])] as [(Int64, [UInt64])])
    func `after downtime only the latest run starts, and all others are counted`(
        minute: Int64, counts: [UInt64]
    ) throws {
        let cluster = try cluster(3, "* * * * *")
        cluster.jump(to: minute, wait: 20)
        #expect(started(cluster) == [minute])
        #expect(try skips(cluster) == counts.map { RunSkip(.missed, count: $0) })
    }

    @Test func `a pause, or a run under forbid, also holds back repeated-hour runs`() throws {
        let cluster = try cluster(3, "*/10 * * * *", .forbid, addedAt: 105)
        for minute: Int64 in [110, 120, 130] { cluster.jump(to: minute, wait: 4) }
        #expect(try cluster.scheduleStatus().obstacle?.contains("\(FileCluster.run(170))") == true)
        try cluster.finish(FileCluster.run(170))
        cluster.run(for: .seconds(10))
        _ = cluster.reply(0, schedule: .pause(Self.id))
        try cluster.finish(RunNames(schedule: Self.id, areRepeats: true).id(due: LocalMinute(130)))
        cluster.jump(to: 185)
        _ = cluster.reply(0, schedule: .resume(Self.id))
        cluster.run(for: .seconds(10))
        cluster.jump(to: 190)
        #expect(started(cluster) == [110, 130, 190])
        #expect(
            try skips(cluster) == [RunSkip(.overlap), RunSkip(.paused, count: 4), RunSkip(.paused)])
    }

    /// Node 2 is the only node that can run the schedule; it receives the lock's replies, but no
    /// table updates.
    @Test func `a stale node starts no repeated-hour run of a removed schedule`() throws {
        let cluster = try cluster(3, "*/10 * * * *", addedAt: 115, on: 2)
        cluster.stop(2)
        _ = cluster.reply(0, schedule: .remove(Self.id))
        cluster.run(for: .seconds(30))
        #expect(try cluster.node(1) { $0.table.openTasks.isEmpty })
        cluster.withholdTable(from: 2)
        try cluster.start(2)
        for minute: Int64 in [119, 120, 130, 180] { cluster.jump(to: minute) }
        #expect(cluster.starts.isEmpty)
    }

    @Test func `a node whose time zone data lack the repeated hour gives runs the same IDs`() throws
    {
        let cluster = try cluster(3, "*/30 * * * *")
        cluster.stop(2)
        cluster[2].zones["Test"] = ZoneRules()
        try cluster.start(2)
        for minute in stride(from: Int64(60), through: 210, by: 30) { cluster.jump(to: minute) }
        let runs = try cluster.node(2) { $0.table.runs(of: Self.id) }
        #expect(
            runs.filter { $0.due?.isRepeat == false }.map(\.id)
                == [120, 150, 180, 210].map(FileCluster.run))
        #expect(runs.count == 6 && Set(cluster.starts.map(\.id.task)).count == cluster.starts.count)
    }

    @Test func `a repeated hour leaves one interval of collected births`() throws {
        let cluster = try FileCluster(1)
        cluster[0].zones["Test"] = Self.zone
        var spec = FileCluster.scheduled()
        spec.schedule?.zone = "Test"
        spec.retention = .seconds(1)
        cluster.add(spec)
        cluster.jump(to: 200)
        for _ in 0..<4 {
            cluster.run(for: .seconds(10))
            cluster.tell(0, .housekeeping)
        }
        let names = RunNames(schedule: Self.id, areRepeats: true)
        let (table, lock) = try cluster.node(0) { ($0.table, $0.lock) }
        #expect(table.collected.intervals(of: names.origin) == [120...179])
        #expect(lock.firstUncollected(from: names.birth(120)).sequence == 180)
    }

    @Test func `a schedule without repeated-hour runs keeps its encoding`() throws {
        var spec = ScheduleSpec(cron: "*", zone: "Z", overlap: .allow)
        #expect(spec.encoded == [1, 42, 1, 90, 2, 0, 0])
        spec.repeatsAfter = Self.time(1)
        #expect(try ScheduleSpec(decoding: spec.encoded) == spec)
        #expect(ScheduleSpec.Overlap(rawValue: spec.encoded[4]) == nil)
    }
}

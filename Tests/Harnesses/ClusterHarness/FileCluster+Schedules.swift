import Cron
import Model
import Testing

@testable import Administration
@testable import Cluster
@testable import Content
@testable import Execution
@testable import Messaging
@testable import Reports
@testable import Scheduling
@testable import Table

/// Helpers for testing one schedule with wall clocks that jump; runs are identified by their due
/// minute.
extension FileCluster {
    static let schedule = task(1)

    static func scheduled(
        _ cron: String = "* * * * *", _ overlap: ScheduleSpec.Overlap = .forbid, on node: Int? = nil
    ) -> TaskSpec {
        var spec = plain(on: node)
        spec.name = "nightly"
        spec.schedule = ScheduleSpec(cron: cron, overlap: overlap)
        return spec
    }

    static func run(_ minute: Int64) -> TaskID {
        RunNames(schedule: schedule).id(due: LocalMinute(minute))
    }

    @discardableResult
    func add(_ spec: TaskSpec, as id: TaskID = schedule, at index: Int = 0) -> NodeReply? {
        let zone = spec.schedule.flatMap { self[index].zones[$0.zone] } ?? .utc
        return reply(index, schedule: .add(spec, id: id, ack: .copies(3), zone: zone))
    }

    /// Sends a schedule request and then the wall time, in the same order as the daemon.
    func reply(_ index: Int, schedule request: ScheduleRequest) -> NodeReply? {
        let id = ask(index, .schedule(request))
        run(for: .milliseconds(1))
        tell(index, .wallClock(wallTime(of: index)))
        run(for: .seconds(60)) { replies[id] != nil }
        return replies[id]
    }

    /// Sets the wall clocks of some nodes, or of all, and lets some seconds pass.
    func jump(to minute: Int64, second: Int64 = 0, on nodes: [Int]? = nil, wait: Int = 10) {
        let time = WallTime(milliseconds: (minute * 60 + second) * 1_000)
        for index in nodes ?? Array(machines.indices) {
            self[index].clockLead += time - wallTime(of: index)
            tell(index, .wallClock(time))
        }
        run(for: .seconds(wait))
    }

    /// The due minute of each scheduled run that was started; a run that started twice appears
    /// twice.
    var startedMinutes: [Int64] {
        starts.compactMap { start in
            guard case .run(_, _, let due)? = createdSpec(of: start.id.task)?.scheduleRole else {
                return nil
            }
            return due.value
        }.sorted()
    }

    /// A node's records of skipped runs, keyed by the due minute of the first run that each covers.
    func skips(at index: Int = 0) throws -> [Int64: RunSkip] {
        try node(index) { $0.table.runs(of: FileCluster.schedule) }
            .reduce(into: [:]) { $0[$1.due?.minute.value ?? -1] = $1.skip }
    }

    func scheduleStatus(at index: Int = 0) throws -> ScheduleStatus {
        try #require(try node(index) { $0.schedule(FileCluster.schedule, at: now) })
    }
}

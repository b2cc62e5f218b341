import Cron
package import Messaging
import Model
import Table

/// Turns clients' requests about schedules into submissions and changes of the table.
///
/// A request to add or resume a schedule records the current time, so it waits until the nodes'
/// clocks are known to agree. A fast clock would suppress future runs, and a slow one would start
/// past runs.
struct ScheduleRequests: Sendable {
    enum Plan {
        case submit(TaskSpec, id: TaskID?, ack: AckLevel)
        case setPause(TaskID, PauseRegister)
        case cancel(TaskID)
        /// The request waits for clock agreement, until this timeout.
        case held(until: Instant)
    }

    private struct Held: Sendable {
        let id: RequestID
        let request: ScheduleRequest
        let since: Instant
    }

    /// How many schedule requests may wait for the clocks to agree.
    private static let countMax = 1_024
    /// How long a request waits for clock agreement; clocks are only compared on demand.
    private static let clockWait: Duration = .seconds(5)

    private var held: [Held] = []
    /// The agreed time for each request whose wait for clock agreement has just ended.
    private var released: [RequestID: WallTime] = [:]

    var isEmpty: Bool { held.isEmpty }

    /// Validates and plans a request about a schedule.
    mutating func plan(
        _ request: ScheduleRequest, _ id: RequestID, _ table: TaskTable,
        _ context: ScheduleContext
    ) throws(Refusal) -> Plan {
        let time = released.removeValue(forKey: id)
        switch request {
        case .add(var spec, let task, let ack, let zone):
            try spec.checkSchedule()
            guard let time else { return try hold(request, id, context.now) }
            spec.schedule?.start = zone.latestDue(at: time)
            let expression = spec.schedule.flatMap { try? CronExpression($0.cron) }
            let repeats = zone != .utc && expression?.isWildcard == true
            spec.schedule?.repeatsAfter = repeats ? time : nil
            return .submit(spec, id: task, ack: ack)
        case .pause(let schedule):
            return .setPause(schedule, try table.liveSchedule(schedule).pause.paused)
        case .resume(let schedule):
            let register = try table.liveSchedule(schedule).pause
            guard !register.isPaused || time != nil else {
                return try hold(request, id, context.now)
            }
            return .setPause(schedule, register.resumed(at: context.wall))
        case .remove(let schedule):
            guard table.record(schedule)?.isSchedule == true else { throw .noSchedule(schedule) }
            return .cancel(schedule)
        case .runNow(let schedule, let task, let ack):
            var spec = try table.liveSchedule(schedule).spec
            spec.scheduleRole = .manualRun(schedule: schedule)
            return .submit(spec, id: task, ack: ack)
        }
    }

    /// Resumes the held requests once the clocks agree, and refuses those that have timed out.
    mutating func release(_ context: ScheduleContext) -> [Action] {
        released = [:]
        var actions: [Action] = []
        for request in held {
            if let time = context.agreedTime(since: request.since) {
                released[request.id] = time
                actions.append(.serve(request.id, request.request))
            } else if request.since + Self.clockWait <= context.now {
                actions.append(.refuse(request.id, .unknownTime(context.disagreement)))
            } else {
                break
            }
        }
        held.removeFirst(actions.count)
        return actions
    }

    private mutating func hold(_ request: ScheduleRequest, _ id: RequestID, _ now: Instant)
        throws(Refusal) -> Plan
    {
        guard held.count < Self.countMax else {
            throw Refusal(.overloaded, "too many requests about schedules wait; try again later")
        }
        held.append(Held(id: id, request: request, since: now))
        return .held(until: now + Self.clockWait)
    }
}

extension TaskTable {
    fileprivate func liveSchedule(_ id: TaskID) throws(Refusal) -> TaskRecord {
        guard let record = record(id), record.isSchedule, record.outcome == nil,
            !record.isCancelRequested
        else { throw .noSchedule(id) }
        return record
    }
}

extension Refusal {
    /// The refusal of a schedule, or one of its runs, that is submitted as a plain task.
    package static let scheduleAsTask = Refusal(
        .invalid, "a schedule or its run can't be submitted as a task; use `client schedule`")

    fileprivate static func unknownTime(_ disagreement: String?) -> Refusal {
        let cause = disagreement ?? "too few other nodes have confirmed its clock"
        return Refusal(
            .unavailable,
            "this node can't tell from when the schedule counts: \(cause); check its clock and "
                + "its connection to the other nodes, or use another node")
    }

    fileprivate static func noSchedule(_ id: TaskID) -> Refusal {
        Refusal(.notFound, "there is no schedule \(id) on this node; see `client schedule list`")
    }
}

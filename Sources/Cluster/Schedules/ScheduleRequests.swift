import Cron
import Model

/// Turns clients' requests about schedules into submissions and changes of the table.
///
/// Adding and resuming record the present time, and a wrong one would suppress future runs. So they
/// wait here until this node's clock is known to agree with the others.
struct ScheduleRequests: Sendable {
    /// What a request comes to.
    enum Plan {
        case submit(TaskSpec, id: TaskID?, ack: AckLevel)
        case setPause(TaskID, PauseRegister)
        case cancel(TaskID)
        /// It waits for the clock until then.
        case held(until: Instant)
    }

    private struct Held: Sendable {
        let id: RequestID
        let request: ScheduleRequest
        let until: Instant
    }

    /// How many requests may wait.
    private static let countMax = 1_024
    /// How long they wait; clocks are compared only while something needs the result.
    private static let clockWait: Duration = .seconds(5)

    private var held: [Held] = []

    var isEmpty: Bool { held.isEmpty }

    /// Checks a request, and says what to do for it.
    mutating func plan(
        _ request: ScheduleRequest, _ id: RequestID, _ table: TableReplica,
        _ context: ScheduleContext
    ) throws(Refusal) -> Plan {
        switch request {
        case .add(var spec, let task, let ack, let zone):
            try spec.checkSchedule()
            guard let time = context.agreedTime else { return try hold(request, id, context.now) }
            spec.schedule?.start = zone.latestDue(at: time)
            return .submit(spec, id: task, ack: ack)
        case .pause(let schedule):
            return .setPause(schedule, try table.liveSchedule(schedule).pause.paused)
        case .resume(let schedule):
            let register = try table.liveSchedule(schedule).pause
            guard !register.isPaused || context.agreedTime != nil else {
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

    /// Lets the requests go on once the clocks agree, and refuses those that have waited in vain.
    mutating func release(_ context: ScheduleContext) -> [Action] {
        let isAgreed = context.agreedTime != nil
        let over = held.prefix { isAgreed || $0.until <= context.now }
        guard !over.isEmpty else { return [] }
        held.removeFirst(over.count)
        if isAgreed { return over.map { .serve($0.id, $0.request) } }
        let cause = context.disagreement ?? "its clock is not checked yet"
        let refusal = Refusal(
            .unavailable,
            "this node can't tell from when the schedule counts: \(cause); check its clock and "
                + "its connection to the other nodes, or use another node")
        return over.map { .refuse($0.id, refusal) }
    }

    private mutating func hold(_ request: ScheduleRequest, _ id: RequestID, _ now: Instant)
        throws(Refusal) -> Plan
    {
        guard held.count < Self.countMax else {
            throw Refusal(.overloaded, "too many requests about schedules wait; try again later")
        }
        held.append(Held(id: id, request: request, until: now + Self.clockWait))
        return .held(until: now + Self.clockWait)
    }
}

extension TableReplica {
    fileprivate func liveSchedule(_ id: TaskID) throws(Refusal) -> TaskRecord {
        guard let record = record(id), record.isSchedule, record.outcome == nil,
            !record.isCancelRequested
        else { throw .noSchedule(id) }
        return record
    }
}

extension Refusal {
    /// For a plain submission of a schedule, or of one of its runs.
    static let scheduleAsTask = Refusal(
        .invalid, "a schedule or its run can't be submitted as a task; use `client schedule`")

    fileprivate static func noSchedule(_ id: TaskID) -> Refusal {
        Refusal(.notFound, "there is no schedule \(id) on this node; see `client schedule list`")
    }
}

import CRDT
package import Cron
import Execution
package import Lock
package import Model
package import Table

/// Does this node's part of the work for all schedules.
///
/// Events only queue a schedule, and `step` processes the queue. Nothing is queued between due
/// times, and one clock alarm waits for the earliest (`Docs/Internals/Decisions/0053`).
package struct Schedules: Sendable {
    /// The timers of schedules and time zones.
    package enum Timer: Sendable {
        case step(TaskID)
        case zone(String)
        /// Only triggers a call of `step`.
        case wake
    }

    /// An alarm for this time rings as soon as this node's clock agrees with the others.
    static let onceClocksAgree = WallTime(milliseconds: 0)
    /// An alarm time that is never reached, used to keep polling the peers' clocks.
    static let never = WallTime(milliseconds: 1 << 48)
    /// The most schedules that are processed per event; the rest follow a millisecond later.
    private static let stepsMax = 64
    /// The most skipped runs that are reported to the lock at once.
    private static let reportedRunsMax = 4_096

    private var tracked: [TaskID: TrackedSchedule] = [:]
    /// Each open run's schedule, needed if the run is collected before this node sees it close.
    private var openRuns: [TaskID: TaskID] = [:]
    private var zones = ZoneCache()
    private var ready = WorkQueue()
    private var lastStep: Instant
    private var deadlines: [TaskID: Instant] = [:]
    private var alarms: [TaskID: WallTime] = [:]
    /// The requests that wait until this node's clock is checked.
    var requests = ScheduleRequests()

    /// Reads the schedules of a restored table.
    init(_ table: TaskTable, at now: Instant) {
        lastStep = now
        for schedule in table.scheduleRecords {
            for record in [schedule] + table.openRuns(of: schedule.id) { changed(record.id, table) }
        }
    }

    // MARK: Events

    /// Queues a schedule for `step` when its record or a run's record changes, or the lock grants a
    /// claim on one of them.
    ///
    /// Grants are included because releasing the claim changes no record, yet the run must then be
    /// offered again.
    package mutating func changed(_ task: TaskID, _ table: TaskTable) {
        guard let record = table.record(task), record.spec.scheduleRole != nil else { return }
        if let schedule = record.spec.schedule {
            // The spec may have changed, since merging two submissions with the same ID keeps only
            // one of them.
            let calendar = RunCalendar(task, schedule)
            if calendar != tracked[task]?.calendar { tracked[task] = calendar.map { .init($0) } }
        }
        openRuns[task] = record.outcome == nil ? record.spec.owningSchedule : nil
        ready.append(record.spec.owningSchedule ?? task)
    }

    /// The table has dropped a record.
    package mutating func collected(_ task: TaskID) {
        guard !tracked.isEmpty || !openRuns.isEmpty else { return }
        if tracked[task] != nil { ready.append(task) }
        if let schedule = openRuns.removeValue(forKey: task) { ready.append(schedule) }
    }

    /// The driver has read a time zone.
    package mutating func loaded(_ zone: String, _ rules: ZoneRules?, at now: Instant) -> [Action] {
        if zones[zone] != rules || rules == nil {
            for id in tracked.keys.sorted() { ready.append(id) }
        }
        return zones.loaded(zone, rules, at: now)
    }

    /// Queues the schedules that are due by `time`, which most nodes' clocks have passed.
    package mutating func alarmRang(reached time: WallTime) -> [Action] {
        for id in alarms.filter({ $0.value <= time }).keys.sorted() {
            alarms[id] = nil
            ready.append(id)
        }
        return [alarm]
    }

    /// Handles an expired timer, unless it is obsolete.
    mutating func expired(_ timer: Timer, _ table: TaskTable, at now: Instant) -> [Action] {
        switch timer {
        case .wake: break
        case .step(let id):
            guard let due = deadlines[id], due <= now else { break }
            deadlines[id] = nil
            ready.append(id)
        case .zone(let name):
            let isUsed = table.scheduleRecords.contains { $0.spec.schedule?.zone == name }
            return zones.expired(name, isUsed: isUsed, at: now)
        }
        return []
    }

    /// Whether this node may use its claim on a schedule's run, and the outcome to close the run
    /// with if it must not start.
    ///
    /// Even a run that will be skipped is claimed first, since only the claim's attempt count
    /// proves that it never started. Otherwise a run that started and lost its node could be closed
    /// as skipped.
    func use(
        ofClaimOn record: TaskRecord?, _ count: AttemptCount, _ table: TaskTable,
        _ context: @autoclosure () -> ScheduleContext
    ) -> (isUsable: Bool, outcome: TaskOutcome?) {
        guard let record else { return (true, nil) }
        switch verdict(of: record, table, context()) {
        case .start: return (true, nil)
        case .wait: return (false, nil)
        case .skip(let skip):
            if count == .first || context().mutation.isOn(.skipsStartedRuns) {
                return (true, skip.outcome)
            }
            let reason = "the node that claimed it was lost, and it is too late to run it again"
            return (true, TaskOutcome(kind: .lost, reason: OutcomeReason(reason)))
        }
    }

    /// Adds the due time to the environment, if the action starts a schedule's run.
    ///
    /// A manual run is due when it is submitted.
    func addingDueTime(to action: Action, _ table: TaskTable) -> Action {
        guard case .supervisor(.run(var claim)) = action, let id = claim.spec.owningSchedule,
            let run = table.record(claim.id.task)
        else { return action }
        let zone = table.record(id)?.spec.schedule.flatMap { zones[$0.zone] }
        let time = run.due.flatMap { zone?.instant(of: $0) }
        claim.spec = claim.spec.withDueTime(time ?? run.submitted)
        return .supervisor(.run(claim))
    }

    // MARK: Steps

    /// Whether a schedule is queued for `step`, or a request waits for the clocks to agree.
    package var hasWork: Bool { !ready.isEmpty || !requests.isEmpty }

    /// When `step` is needed at the latest, apart from timers and the alarm.
    var nextDeadline: Instant? { ready.isEmpty ? nil : lastStep + .milliseconds(1) }

    /// Serves the requests that waited for the clock, and some of the queued schedules.
    package mutating func step(_ table: TaskTable, _ context: ScheduleContext) -> [Action] {
        lastStep = context.now
        var actions = requests.release(context)
        var isAlarmNew = !actions.isEmpty
        for _ in 0..<Self.stepsMax {
            guard let id = ready.popFirst() else { break }
            let step = step(id, table, context)
            actions += step.actions
            isAlarmNew = isAlarmNew || alarms[id] != step.alarm
            alarms[id] = step.alarm
            guard let due = step.deadline, deadlines[id].map({ due < $0 }) ?? true else { continue }
            deadlines[id] = due
            actions.append(.timer(.schedules(.step(id)), due: due))
        }
        return isAlarmNew ? actions + [alarm] : actions
    }

    /// Sets the clock's alarm for the earliest time that anything waits for.
    var alarm: Action {
        .alarm(.schedules, alarms.values.min() ?? (requests.isEmpty ? nil : Self.never))
    }

    private mutating func step(_ id: TaskID, _ table: TaskTable, _ context: ScheduleContext)
        -> TrackedSchedule.Step
    {
        guard let rules = rules(of: id, table, context),
            var step = tracked[id]?.step(rules, context)
        else {
            tracked[id] = nil
            return TrackedSchedule.Step()
        }
        step.actions += zones.need(rules.policy.zone)
        return step
    }

    // MARK: Queries

    /// Whether a schedule's unclaimed run starts, waits or is skipped; `.start` for other tasks.
    func verdict(
        of record: TaskRecord, _ table: TaskTable, _ context: @autoclosure () -> ScheduleContext
    ) -> RunVerdict {
        guard record.awaitsVerdict, let id = record.spec.owningSchedule else { return .start }
        let context = context()
        guard let schedule = tracked[id], let rules = rules(of: id, table, context) else {
            return record.due == nil ? .start : .wait("this node does not know its schedule")
        }
        return schedule.verdict(of: record, rules, context)
    }

    /// Why a schedule holds back one of its runs; `nil` when it does not.
    package func obstacle(to record: TaskRecord) -> String? {
        guard record.awaitsVerdict else { return nil }
        return record.spec.owningSchedule.flatMap { tracked[$0]?.obstacles[record.id] }
    }

    /// What clients see of a schedule; `nil` for any other record.
    package func status(of record: TaskRecord, _ table: TaskTable, _ context: ScheduleContext)
        -> ScheduleStatus?
    {
        guard record.isSchedule else { return nil }
        return ScheduleStatus(
            record, rules(of: record.id, table, context), next: tracked[record.id]?.next, table,
            context)
    }

    /// The dots of a batch of runs that are collected in the table, but not yet in the lock.
    ///
    /// Skipped runs have no lock entry, so without this they would leave gaps in the lock's set of
    /// collected dots.
    package func skippedBirths(_ table: TaskTable, _ lock: LockNode) -> [BirthDot] {
        var births: [BirthDot] = []
        func add(from sequence: UInt64, _ names: RunNames) {
            let first = lock.firstUncollected(from: names.birth(sequence))
            guard let last = table.lastCollected(from: first), last < RunNames.endSequence
            else { return }
            let sequences = (first.sequence...last).prefix(Self.reportedRunsMax - births.count)
            births += sequences.map(names.birth)
        }
        for record in table.scheduleRecords where births.count < Self.reportedRunsMax {
            guard let calendar = tracked[record.id]?.calendar else { continue }
            add(from: calendar.first, calendar.names)
            let repeats = RunNames(schedule: record.id, areRepeats: true)
            for hour in table.collected.intervals(of: repeats.origin) {
                add(from: hour.lowerBound, repeats)
            }
        }
        return births
    }

    private func rules(of id: TaskID, _ table: TaskTable, _ context: ScheduleContext) -> RunRules? {
        guard let record = table.record(id), let policy = record.spec.schedule,
            let calendar = tracked[id]?.calendar
        else { return nil }
        let zone = zones[policy.zone]
        return RunRules(
            schedule: record, policy: policy, calendar: calendar, zone: zone,
            awaitsZone: zone == nil && !zones.isMissing(policy.zone), time: context.agreedTime,
            table: table)
    }
}

extension TaskTable {
    /// Whether a record is a schedule with `--overlap forbid`, or one of its runs.
    package func forbidsOverlap(of task: TaskRecord) -> Bool {
        (task.spec.owningSchedule.flatMap { record($0) } ?? task).spec.schedule?.overlap == .forbid
    }
}

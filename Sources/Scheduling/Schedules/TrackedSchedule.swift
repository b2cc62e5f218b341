import Content
import Cron
import Lock
import Model
import Table

/// Writes one schedule's next run when it is due, and closes the schedule after its last run.
///
/// Any node may do this. The first node in the schedule's candidate ring acts at once, and the
/// others only if the work is still undone a little later.
struct TrackedSchedule: Sendable {
    /// The actions and wake-up times that result from advancing a schedule once.
    struct Step {
        var actions: [Action] = []
        /// When to process the schedule next, by the monotonic clock; `alarm` is by time of day.
        var deadline: Instant?
        var alarm: WallTime?

        mutating func wake(at time: WallTime?) {
            alarm = [alarm, time].compactMap { $0 }.min()
        }
    }

    /// The unit of a backup node's delay before it acts for a schedule; the delay is about this
    /// times log₂ of the node's position in the candidate ring.
    private static let backupDelay: Duration = .seconds(1)
    /// How long a manual run is delayed if its schedule forbids overlap, so that news of any
    /// competing run can arrive first.
    static let manualRunDelay: Duration = .seconds(2)

    let calendar: RunCalendar
    /// The sequence number of the earliest run that still holds back the schedule's later runs.
    private(set) var next: UInt64
    /// The run that needs a record, or the schedule that needs closing, and since when.
    private var needed: (task: TaskID, since: Instant)?
    private var closeRetry = RetryTimer()
    /// Until when each queued manual run is held back.
    private var manualHolds: [TaskID: Instant] = [:]
    /// Why queued runs waited at the last step.
    private(set) var obstacles: [TaskID: String] = [:]

    init(_ calendar: RunCalendar) {
        self.calendar = calendar
        next = calendar.first
    }

    /// The verdict on one of the schedule's unclaimed runs.
    func verdict(of run: TaskRecord, _ rules: RunRules, _ context: ScheduleContext) -> RunVerdict {
        if let due = run.due {
            let verdict = rules.verdict(of: run, due: due, mutation: context.mutation)
            guard verdict == .start, rules.schedule.spec.continuesFiles, !due.isRepeat,
                !context.mutation.isOn(.skipsUnknownPredecessor),
                calendar.firstUnsettled(from: next, isOverlapAllowed: false, rules.table)
                    < run.birth.sequence
            else { return verdict }
            return .wait("this node has not heard how the run before it has ended")
        }
        let verdict = rules.verdict(ofManual: run)
        guard verdict == .start, rules.policy.overlap == .forbid, context.ring.count > 1,
            manualHolds[run.id].map({ $0 > context.now }) ?? true
        else { return verdict }
        return .wait("the other nodes are being told of this run, so that none overlaps it")
    }

    /// Reviews the queued runs, then writes the next run or closes the schedule if due.
    mutating func step(_ rules: RunRules, _ context: ScheduleContext) -> Step {
        var step = Step()
        reviewQueuedRuns(rules, context, &step)
        guard rules.schedule.outcome == nil else { return step }
        if !rules.schedule.pause.isPaused { step.wake(at: Schedules.never) }
        let isOverlapAllowed =
            rules.policy.overlap == .allow || context.mutation.isOn(.startsOverlappingRuns)
        next = calendar.firstUnsettled(from: next, isOverlapAllowed: isOverlapAllowed, rules.table)
        // Wait until the time zone is loaded: the next run may be in an hour that daylight saving
        // repeats, and needs a record even if it is only to be closed.
        guard rules.policy.repeatsAfter == nil || !rules.awaitsZone else { return step }
        if let run = rules.nextRun(from: next, isOverlapAllowed: isOverlapAllowed),
            !(rules.isRemoved && context.mutation.isOn(.removesScheduleOnFlag))
        {
            write(run, rules, context, &step)
        } else {
            close(rules.schedule, context, &step)
        }
        return step
    }

    private mutating func reviewQueuedRuns(
        _ rules: RunRules, _ context: ScheduleContext, _ step: inout Step
    ) {
        let holds = manualHolds
        (manualHolds, obstacles) = ([:], [:])
        for run in rules.table.openRuns(of: rules.schedule.id) where run.awaitsVerdict {
            if let due = run.due {
                step.wake(at: rules.nextChange(ofRunDue: due))
            } else {
                let end = holds[run.id] ?? context.now + Self.manualRunDelay
                manualHolds[run.id] = end
                if end > context.now { step.deadline.bringForward(to: end) }
            }
            obstacles[run.id] = verdict(of: run, rules, context).obstacle
            step.actions.append(.reconsider(run.id))
        }
    }

    /// Writes the record of the schedule's next run once that run is due.
    ///
    /// Nothing is written while the schedule is paused; on resume, the missed runs are skipped
    /// together. If the schedule was removed, the run is written at once, so that it can be closed
    /// before a node that is unaware of the removal starts it.
    private mutating func write(
        _ run: PlannedRun, _ rules: RunRules, _ context: ScheduleContext, _ step: inout Step
    ) {
        let id = run.id
        guard rules.table.record(id) == nil else { return }
        var submitted = context.wall
        if !rules.isRemoved {
            guard !rules.schedule.pause.isPaused, let dueTime = rules.zone?.instant(of: run.due)
            else {
                return needed = nil
            }
            guard let time = rules.time, dueTime <= time else {
                needed = nil
                return step.wake(at: dueTime)
            }
            submitted = dueTime
        }
        guard isTurn(for: id, context, &step) else { return }
        var spec = rules.schedule.spec
        guard rules.isRemoved || context.data.knowsSets(of: spec) else {
            return step.deadline.bringForward(to: context.now + Self.backupDelay)
        }
        if !context.mutation.isOn(.keepsFirstDataVersion) { context.data.renewVersions(in: &spec) }
        let submission = run.calendar.submission(
            run.sequence, due: run.minute, spec: spec, time: submitted)
        step.actions.append(.table(.schedule(ScheduleWrite(kind: .run(id, submission)))))
    }

    private mutating func close(
        _ record: TaskRecord, _ context: ScheduleContext, _ step: inout Step
    ) {
        guard isTurn(for: record.id, context, &step) else { return }
        if closeRetry.due == nil || closeRetry.expires(at: context.now) {
            let outcome = TaskOutcome(kind: .canceled)
            step.actions.append(.lock(.close(record.id, nil, outcome, birth: record.birth)))
            closeRetry.start(at: context.now)
        }
        step.deadline.bringForward(to: closeRetry.due)
    }

    /// Whether it is this node's turn to write or close `task`; if not, sets a wake-up.
    private mutating func isTurn(for task: TaskID, _ context: ScheduleContext, _ step: inout Step)
        -> Bool
    {
        let since = needed.flatMap { $0.task == task ? $0.since : nil } ?? context.now
        needed = (task, since)
        let place = context.ring.place(for: calendar.names.schedule)
        let turn = since + Self.backupDelay * (place.bitWidth - place.leadingZeroBitCount)
        if turn <= context.now, context.isActive { return true }
        step.deadline.bringForward(to: turn > context.now ? turn : context.now + Self.backupDelay)
        return false
    }
}

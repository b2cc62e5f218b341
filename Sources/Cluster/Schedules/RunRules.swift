import CRDT
import Cron
import Model

/// What a node may do with a task that it could claim.
enum RunVerdict: Equatable, Sendable {
    /// Treat it like any other task.
    case start
    /// Claim it only to close it.
    case skip(RunSkip)
    /// Leave it alone, for this reason.
    case wait(String)

    var isSkip: Bool { if case .skip = self { true } else { false } }
    var obstacle: String? { if case .wait(let text) = self { text } else { nil } }
}

/// Decides whether a run that nobody has begun starts, waits or is skipped.
///
/// A run's record proves that the earlier runs are out of its way, but not that it is due: each node
/// checks that by the agreed time, both when it offers the run and when the lock grants it.
struct RunRules {
    let schedule: TaskRecord
    let policy: ScheduleSpec
    let calendar: RunCalendar
    let zone: ZoneRules?
    /// The time that most clocks have passed; `nil` while this node's clock disagrees with them.
    let time: WallTime?
    let table: TableReplica

    var isRemoved: Bool { schedule.isCancelRequested || schedule.outcome != nil }

    /// Why this node can't tell which runs are due; `nil` when it can.
    var obstacle: String? {
        if zone == nil { return "this node lacks the time zone \(policy.zone); install tzdata" }
        return time == nil ? "this node's clock is not known to agree with most others" : nil
    }

    /// The verdict on a scheduled run.
    func verdict(of run: TaskRecord, due: LocalMinute, mutation: NodeMutation?) -> RunVerdict {
        if isRemoved {
            return .skip(gap(from: run).map { RunSkip(.missed, count: $0) } ?? RunSkip(.removed))
        }
        guard let zone, let time, zone.instant(of: due) <= time else {
            return mutation.isOn(.trustsRunRows) ? .start : .wait(obstacle ?? "it is not due yet")
        }
        let dueTime = zone.instant(of: due)
        var last = zone.latestDue(at: time)
        if !schedule.pause.isPaused, dueTime <= schedule.pause.resumed {
            last = min(last, zone.latestDue(at: schedule.pause.resumed))
        }
        let count = calendar.count(from: due, through: last)
        if schedule.pause.isPaused || dueTime <= schedule.pause.resumed,
            !mutation.isOn(.firesPausedRuns)
        {
            return skip(.paused, count: count, from: run)
        }
        if count > 1 || deadline(after: dueTime).map({ $0 <= time }) == true {
            let cause: RunSkip.Cause =
                wasBlocked(since: dueTime) ? .overlap : count > 1 ? .missed : .deadline
            return skip(cause, count: max(count - 1, 1), from: run)
        }
        return waitForOverlap { $0.due == nil }
    }

    /// The verdict on a manual run; neither the clock nor a pause holds it back.
    func verdict(ofManual run: TaskRecord) -> RunVerdict {
        waitForOverlap { $0.latestAttempt != nil || $0.due == nil && $0.id < run.id }
    }

    /// When the verdict on a scheduled run changes by time alone: at its due time, its deadline, or
    /// the next due time.
    func nextChange(ofRunDue due: LocalMinute) -> WallTime? {
        guard let zone, !isRemoved else { return nil }
        guard let time else { return Schedules.onceClocksAgree }
        let dueTime = zone.instant(of: due)
        let next = calendar.expression.next(after: due).map(zone.instant)
        return [dueTime, deadline(after: dueTime), next].compactMap { $0 }.filter { $0 > time }
            .min()
    }

    private func deadline(after due: WallTime) -> WallTime? { policy.deadline.map { due + $0 } }

    private func waitForOverlap(with goesFirst: (TaskRecord) -> Bool) -> RunVerdict {
        guard policy.overlap == .forbid,
            let other = table.openRuns(of: schedule.id).first(where: goesFirst)
        else { return .start }
        return .wait("the schedule forbids overlap, and its run \(other.id) has not ended")
    }

    /// Whether another run was under way at a time or after it.
    private func wasBlocked(since time: WallTime) -> Bool {
        policy.overlap == .forbid
            && table.runs(of: schedule.id).contains {
                $0.latestAttempt != nil && $0.closed.map { $0 >= time } ?? true
            }
    }

    private func skip(_ cause: RunSkip.Cause, count: UInt64, from run: TaskRecord) -> RunVerdict {
        .skip(RunSkip(cause, count: min(count, gap(from: run) ?? count)))
    }

    /// How many runs a skip may cover before it meets one that has a record or was collected.
    ///
    /// An open run has such a successor only if two nodes took in the schedule, each with its own start.
    private func gap(from run: TaskRecord) -> UInt64? {
        let recorded = table.runs(of: schedule.id).filter { $0.due != nil }.map(\.birth.sequence)
        let collected = table.collected.intervals(of: calendar.names.origin).map(\.lowerBound)
        let first = run.birth.sequence
        return (recorded + collected).filter { $0 > first }.min().map { $0 - first }
    }
}

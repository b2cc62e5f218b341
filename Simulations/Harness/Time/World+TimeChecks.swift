import Cluster
import Lock
import Model
import NodeInspection
import ProtocolInspection

@testable import Reports

/// Checks schedules and start times against true time, the containers, and the outcomes in the
/// lock.
extension World {
    /// The allowed deviation from true time: the error bound of a majority of clocks, plus drift.
    private var slack: Duration {
        timed.errorOfMost + .milliseconds(faults.has(.drift) ? 1_000 : 5) * scenario.absenceScale
    }

    /// The latest minute that a schedule's time zone has reached at virtual `time` plus `margin`.
    private func latestMinute(of schedule: ScheduleLedger, at time: Int64, plus margin: Duration)
        -> Int64
    {
        schedule.latestMinute(at: VirtualClock().wall(at: time) + margin)
    }

    private func name(_ due: Int64, of schedule: ScheduleLedger) -> String {
        "the run of schedule \(schedule.id) at minute \(due)"
    }

    // MARK: Records

    /// Records a scheduled run when it first appears in any node's table.
    func noteRun(_ task: TaskID, on machine: Machine) {
        guard timed.zone != nil, timed.runs[task] == nil, job(owning: task) == nil,
            let spec = machine.node?.ask({ $0.spec(of: task) }),
            let number = timed.schedules.firstIndex(where: { $0.id == spec.owningSchedule })
        else { return }
        timed.runs[task] = (number, spec)
        checkVersions(ofNewRun: task, spec, on: machine)
        let schedule = timed.schedules[number]
        guard let time = spec.due else { return }
        let due = schedule.minute(of: time)
        var problem = timed.schedules[number].identify(task, due: due)
        if time.isRepeat, schedule.repeated?.contains(time.minute.value) != true {
            problem = "is the second of a minute that has only one"
        }
        if due <= latestMinute(of: schedule, at: schedule.addAt, plus: .zero - slack - agreedLagMax)
        {
            problem = "was due before the schedule was added"
        }
        if let problem { checker.fail("\(name(due, of: schedule)) \(problem)", at: now) }
    }

    /// How far the time that a node uses may lag behind the majority's clocks.
    ///
    /// A node keeps using its own clock as long as that is within a tolerance of the majority.
    private var agreedLagMax: Duration { timed.wrongClocks.isEmpty ? .zero : .seconds(13) }

    // MARK: Containers

    /// Checks that an attempt of a scheduled run gets its due time in `MAGPIE_DUE_TIME`.
    func checkDueTime(in spec: TaskSpec, _ id: ContainerID, on machine: Machine) {
        guard let (number, _) = timed.runs[id.task], let time = spec.due else { return }
        let schedule = timed.schedules[number]
        let due = schedule.instant(of: schedule.minute(of: time), near: trueTime)
        guard !spec.environment.contains("MAGPIE_DUE_TIME=\(due)") else { return }
        checker.fail("\(machine.name) did not tell \(id) that it was due at \(due)", at: now)
    }

    /// Checks that no task starts before its start time, and that a run obeys its schedule.
    func checkTime(of id: ContainerID, on machine: Machine) {
        guard timed.zone != nil else { return }
        if let time = job(owning: id.task)?.spec.notBefore {
            count(.delayedStart)
            guard trueTime + slack < time else { return }
            return checker.fail(
                "\(machine.name) started \(id) \(time - trueTime) before its start time", at: now)
        }
        if timed.schedules.contains(where: { $0.id == id.task }) {
            checker.fail("\(machine.name) started the schedule \(id.task) itself", at: now)
        }
        guard let (number, spec) = timed.runs[id.task] else { return }
        guard let time = spec.due else { return count(.manualRunStarted) }
        if time.isRepeat { count(.runRepeated) }
        let due = timed.schedules[number].minute(of: time)
        let isFirst = timed.schedules[number].didStart(due, at: now)
        count(isFirst ? .runStarted : .runRestarted)
        let schedule = timed.schedules[number]
        let isOverlapping = schedule.tasks.contains { $0.key != due && checker.isLive($0.value) }
        if isOverlapping { count(.runOverlapped) }
        let problem: String? =
            if schedule.isSkipped(due) {
                "although it is recorded as skipped"
            } else if due > latestMinute(of: schedule, at: now, plus: slack) {
                "before it was due"
            } else if isOverlapping, schedule.spec.schedule?.overlap == .forbid {
                "while another run of the schedule was running"
            } else if isPausedEverywhere(schedule, whenDue: due) {
                "although every node knew of the pause"
            } else if isFirst, isPastDeadline(due, of: schedule) {
                "after its deadline"
            } else {
                nil
            }
        guard let problem else { return }
        checker.fail("\(machine.name) started \(name(due, of: schedule)) \(problem)", at: now)
    }

    /// Whether a run became due while every node knew that its schedule was paused.
    private func isPausedEverywhere(_ schedule: ScheduleLedger, whenDue due: Int64) -> Bool {
        guard let since = schedule.pausedEverywhere, let pause = schedule.pause,
            duplicateNode == nil,
            machines.allSatisfy({ $0.startedAt < pause.lowerBound })
        else { return false }
        let surelyPaused = latestMinute(
            of: schedule, at: pause.upperBound, plus: .zero - slack - agreedLagMax)
        return due > latestMinute(of: schedule, at: since, plus: slack)
            && (pause.contains(now) || due <= surelyPaused)
    }

    /// Whether a run starts after its deadline.
    ///
    /// Always false in a simulation with faults, since those can delay any start.
    private func isPastDeadline(_ due: Int64, of schedule: ScheduleLedger) -> Bool {
        guard faults.kinds.isEmpty, let deadline = schedule.spec.schedule?.deadline else {
            return false
        }
        return due <= latestMinute(of: schedule, at: now, plus: .seconds(-1) - deadline)
    }

    // MARK: Closes

    /// Checks that a scheduled run was closed with its program's result, or skipped for a valid
    /// reason.
    func checkTimedClose(_ close: CommittedClose) {
        let outcome = close.outcome
        if let schedule = timed.schedules.first(where: { $0.id == close.task }) {
            historyChecker.ended(close.task, at: now)
            guard schedule.removeAt ?? .max > now else { return }
            return checker.fail("schedule \(schedule.id) ended, but nobody removed it", at: now)
        }
        guard let (number, spec) = timed.runs[close.task] else { return }
        historyChecker.ended(close.task, at: now)
        if let skip = RunSkip(outcome), let due = spec.due {
            return checkSkip(skip, from: due, of: number)
        }
        if let due = spec.due.map(timed.schedules[number].minute) {
            timed.schedules[number].didEnd(due)
        }
        if outcome.kind == .complete, outcome.reason.outputs.failure == nil {
            timed.schedules[number].lastOutputs = outcome.reason.outputs
        }
        guard outcome.kind != .lost else {
            count(.runLost)
            return checker.closed(close.task, as: .lost)
        }
        let status = TaskStatus(
            id: close.task, state: outcome.kind.shownState, spec: spec, exit: outcome.exit,
            attempt: 0, isCancelRequested: false, isUnconfirmed: false, submitted: trueTime,
            reason: outcome.reason.message)
        checker.saw(
            status, wasCancelRequested: false,
            lackedInputs: hasLostInputs(spec, of: timed.schedules[number], outcome), by: "the lock",
            at: now)
    }

    private func checkSkip(_ skip: RunSkip, from time: DueTime, of number: Int) {
        let schedule = timed.schedules[number]
        let dues = schedule.dues(coveredBy: skip, from: time)
        let due = dues.lowerBound
        let latest = latestMinute(of: schedule, at: now, plus: slack)
        let isTrue: Bool
        switch skip.cause {
        case .removed: isTrue = schedule.removeAt ?? .max <= now
        case .paused:
            count(.skippedPaused)
            isTrue = schedule.pause?.lowerBound ?? .max <= now
        case .overlap:
            count(.skippedOverlap)
            isTrue = schedule.spec.schedule?.overlap == .forbid
        case .missed:
            count(.skippedMissed)
            isTrue = dues.upperBound + schedule.interval <= latest
        case .deadline:
            count(.skippedDeadline)
            let deadline = schedule.spec.schedule?.deadline
            isTrue =
                deadline.map { due <= latestMinute(of: schedule, at: now, plus: slack - $0) }
                ?? false
        }
        let subject =
            "the lock skipped \(skip.count) from \(name(due, of: schedule)) (\(skip.cause))"
        if let started = timed.schedules[number].didSkip(dues) {
            checker.fail("\(subject), but the run at minute \(started) has started", at: now)
        } else if skip.cause != .removed, dues.upperBound > latest {
            checker.fail("\(subject) before it was due", at: now)
        } else if !isTrue {
            checker.fail("\(subject), but that cause is false", at: now)
        }
    }

    // MARK: After the faults

    /// Describes a schedule or scheduled run that is still unfinished, if any.
    func unsettledSchedule(among present: [Machine]) -> String? {
        for schedule in timed.schedules where arrayChecker.close(of: schedule.id) == nil {
            // Nodes may lack the schedule for two valid reasons: the disks that held it were lost,
            // or adding it was refused because an absent node has an older version.
            let isExcused = !absentees.isEmpty || schedule.acknowledged != nil && hasLost(schedule)
            if isExcused, present.allSatisfy({ status(of: schedule, on: $0) == nil }) { continue }
            let state =
                schedule.removeAt ?? .max <= now
                ? "was removed, but has not ended" : "does not fire"
            let obstacles = present.compactMap { status(of: schedule, on: $0)?.obstacle }
            return "schedule \(schedule.id) \(state)\(obstacles.first.map { ": \($0)" } ?? "")"
        }
        let open = timed.runs.keys.filter { run in
            present.contains {
                $0.node?.ask { $0.spec(of: run) != nil && !$0.hasEnded(run) } == true
            }
        }
        return open.min().map { "run \($0) has not ended" }
    }

    private func hasLost(_ schedule: ScheduleLedger) -> Bool {
        lastLoss > schedule.addAt || duplicateNode != nil
    }

    /// Checks that every run of a closed schedule, future ones included, ended or was skipped.
    func auditSchedules() {
        for schedule in timed.schedules where arrayChecker.close(of: schedule.id) != nil {
            let first = latestMinute(of: schedule, at: schedule.acknowledged ?? now, plus: slack)
            let last = latestMinute(of: schedule, at: now, plus: slack) + schedule.interval
            count(.scheduleAudited)
            guard let due = schedule.firstUnaccounted(after: first, through: last) else { continue }
            checker.fail("\(name(due, of: schedule)) has neither run nor been skipped", at: now)
        }
    }
}

import CRDT
import Cron
import Messaging
import Model
import Table

extension TaskSpec {
    /// How many schedules a cluster may have.
    static let schedulesMax = 1_024
    /// How many manual runs of one schedule may be open, if it allows overlap.
    static let manualRunsMax = 256
    /// The most bytes by which a run's spec is longer than its schedule's.
    private static let runSpecGrowthBytesMax = 32

    /// Throws unless this describes a schedule that can work.
    func checkSchedule() throws(Refusal) {
        guard let schedule else { throw Refusal(.invalid, "a schedule needs --cron") }
        do {
            _ = try CronExpression(schedule.cron)
        } catch {
            throw Refusal(.invalid, error.description)
        }
        let faults: [(isPresent: Bool, text: String)] = [
            (name?.isEmpty != false, "a schedule needs a name"),
            (arrayRole != nil, "a schedule can't run an array; omit the array options"),
            (
                options.hasInput || options.terminal != nil,
                "a schedule's runs have no standard input or terminal; omit -i and -t"
            ),
            (
                !dependencies.isEmpty,
                "a schedule can't depend on tasks; add it when they have ended"
            ),
            (
                isPreemptible,
                "a schedule's runs can't be preemptible, since a stopped run would hold up the "
                    + "later ones; omit --preemptible"
            ),
            (
                isHeld,
                "a schedule is not held, but paused; omit --hold, and use 'client schedule pause'"
            ),
            (notBefore != nil, "a schedule's times come from --cron; omit --at"),
            (restart == .always, "a run with --restart always would never end; use another policy"),
            (
                schedule.deadline.map { $0 < ScheduleSpec.deadlineMin } == true,
                "the deadline is too short for a node to claim a run; give at least 10s"
            ),
            (
                encoded.count + TaskSpec.runSpecGrowthBytesMax > TaskSpec.sizeBytesMax,
                "the schedule's description is too large; shorten its command or environment"
            ),
        ]
        if let fault = faults.first(where: \.isPresent) { throw Refusal(.invalid, fault.text) }
    }

    /// Throws if a new schedule or manual run conflicts with the table, or exceeds a limit.
    func checkPlace(as id: TaskID, in table: TaskTable) throws(Refusal) {
        switch scheduleRole {
        case .schedule: try checkNewSchedule(id, table)
        case .manualRun(let schedule):
            let open = table.openRuns(of: schedule).filter { $0.due == nil }
            if table.record(schedule)?.spec.schedule?.overlap == .forbid, let run = open.first {
                throw Refusal(
                    .conflict,
                    "the schedule forbids overlap, and its manual run \(run.id) has not ended; "
                        + "wait for that run, or cancel it")
            }
            guard open.count >= TaskSpec.manualRunsMax else { return }
            throw Refusal(
                .overloaded,
                "the schedule has \(open.count) manual runs that have not ended; try again when "
                    + "some have")
        case .run, .repeatedRun, nil: break
        }
    }

    private func checkNewSchedule(_ id: TaskID, _ table: TaskTable) throws(Refusal) {
        let open = table.scheduleRecords.filter { $0.outcome == nil }
        if let name, open.contains(where: { $0.spec.name == name && !$0.isCancelRequested }) {
            throw Refusal(
                .conflict,
                "a schedule named \(name) exists already; choose another name, or remove it first "
                    + "with `client schedule rm`")
        }
        guard open.count < TaskSpec.schedulesMax else {
            throw Refusal(
                .overloaded,
                "the cluster has \(TaskSpec.schedulesMax) schedules, which is the limit; remove some"
            )
        }
        guard !table.isCollected(RunNames(schedule: id).birth(RunNames.endSequence)) else {
            throw Refusal(.conflict, "a schedule with this ID was removed; add it with a new ID")
        }
        guard table.collected.intervalCount < table.configuration.intervalsMax / 2 else {
            throw Refusal(
                .overloaded,
                "the cluster's record of removed tasks is half full, and the rest is reserved for "
                    + "single tasks; submit those, or start a new cluster")
        }
    }
}

extension ScheduleSpec {
    /// The shortest start deadline that a schedule may set, since a run starts a few seconds late
    /// if its first-choice node is down.
    fileprivate static let deadlineMin: Duration = .seconds(10)
}

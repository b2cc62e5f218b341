import Cluster
import ControlAPI
import Model

extension ScheduleView {
    init?(_ status: ScheduleStatus, on node: Node) {
        guard let times = status.spec.schedule else { return nil }
        self.init(id: status.id, times, of: status.spec, submitted: status.submitted)
        state = status.isRemoved ? "removed" : status.isPaused ? "paused" : "active"
        nextRun = status.nextRun.map(Quantities.text)
        openRuns = status.openRuns.map(\.description)
        waitsFor =
            status.obstacle
            ?? status.openRuns.first.flatMap { run in
                node.waits(at: NodeDriver.now).obstacleEverywhere(to: run)
                    .map { "run \(run): \(WaitView($0).text)" }
            }
        let scheduled = status.lastRun.map {
            ScheduleRunView($0.task.flatMap(node.task), due: $0.time, skip: $0.skip)
        }
        let manual = node.runs(of: status.id)
            .last { node.spec(of: $0.id)?.scheduleRole == .manualRun(schedule: status.id) }
            .flatMap { node.task($0.id) }.map { ScheduleRunView($0, skip: nil) }
        lastRun = [scheduled, manual].compactMap(\.self).max(by: ScheduleRunView.isEarlier)
    }
}

extension ScheduleRunView {
    /// Describes a run whose task is still in the table; its submission time serves as its due
    /// time.
    init(_ task: TaskStatus, skip: RunSkip?) {
        self.init(task, due: task.submitted, skip: skip)
        if case .manualRun = task.spec.scheduleRole { manual = true }
    }

    fileprivate init(_ task: TaskStatus?, due: WallTime?, skip: RunSkip?) {
        self.init(
            due: due.map(Quantities.text), manual: false,
            state: skip == nil ? task.map { RunState($0.state.rawValue) } : .skipped,
            skipped: skip?.count,
            task: task.map(TaskView.init(listed:)))
    }

    /// Orders by due time; the API's timestamps sort as text.
    static func isEarlier(_ left: ScheduleRunView, _ right: ScheduleRunView) -> Bool {
        (left.due ?? "", left.task?.id ?? "") < (right.due ?? "", right.task?.id ?? "")
    }
}

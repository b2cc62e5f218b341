import ControlAPI
import Model

extension TaskView {
    /// The task as a caller may see it: for another user's task, only the queue summary.
    ///
    /// Reasons are left out because they quote the task's paths and the runtime's errors.
    func shown(to caller: Caller, of spec: TaskSpec) -> TaskView {
        guard !caller.maySeeDetails(of: submitter) else { return self }
        var view = self
        view.command = caller.command(of: spec)
        (view.spec, view.outputs, view.reason) = (nil, nil, "")
        (view.checkpoint, view.checkpointWarning) = (nil, nil)
        (view.previousCheckpoint, view.setAside, view.checkpointRemark) = (nil, nil, nil)
        (view.results, view.causes) = (nil, view.causes?.filter { $0 == .memberAway })
        view.member?.entry = nil
        for index in (dependencies ?? []).indices { view.dependencies?[index].upload = nil }
        for index in view.attempts.indices {
            view.attempts[index].reason = ""
            view.attempts[index].outputs = nil
        }
        for index in (ranks ?? []).indices {
            view.ranks?[index].reason = ""
            view.ranks?[index].outputs = nil
        }
        return view
    }
}

extension ScheduleRunView {
    func shown(to caller: Caller, of schedule: TaskSpec) -> ScheduleRunView {
        var view = self
        view.task = task?.shown(to: caller, of: schedule)
        return view
    }
}

extension ScheduleView {
    func shown(to caller: Caller, of spec: TaskSpec) -> ScheduleView {
        var view = self
        view.command = caller.command(of: spec)
        view.lastRun = lastRun?.shown(to: caller, of: spec)
        return view
    }
}

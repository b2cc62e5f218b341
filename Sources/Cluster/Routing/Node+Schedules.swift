package import Model

/// Routes schedules.
extension Node {
    /// The schedules that nobody has removed, in order of their IDs.
    package func scheduleList(at now: Instant) -> [ScheduleStatus] {
        table.scheduleRecords.compactMap { schedule($0.id, at: now) }.filter { !$0.isRemoved }
    }

    /// What is known about a schedule, also a removed one; `nil` when there is no such schedule here.
    package func schedule(_ id: TaskID, at now: Instant) -> ScheduleStatus? {
        table.record(id).flatMap { schedules.status(of: $0, table, scheduleContext(at: now)) }
    }

    /// A schedule's runs that are still kept, manual ones too, in order of their IDs.
    package func runs(of schedule: TaskID) -> [(id: TaskID, skip: RunSkip?)] {
        table.runs(of: schedule).filter(\.isListed).map { ($0.id, $0.skip) }
    }

    /// Why the cluster takes no schedules; `nil` when it does.
    package var schedulesRefusal: Refusal? { features.refusal(of: .schedules) }

    /// Whether every member can run a schedule through a repeated hour.
    package var mayRepeatRuns: Bool { features.isOpen(.release3) }

    func scheduleContext(at now: Instant) -> ScheduleContext {
        ScheduleContext(clock, scheduler.stealer.ring, lifecycle, configuration, at: now)
    }

    mutating func route(schedule request: ScheduleRequest, _ id: RequestID, at now: Instant)
        throws(Refusal) -> [Action]
    {
        if case .add = request, let refusal = schedulesRefusal { throw refusal }
        if lifecycle.hasHandedOver { throw .leavingNode }
        let plan = try schedules.requests.plan(
            request, id, table, scheduleContext(at: now), mayRepeat: mayRepeatRuns)
        if case .held = plan { clock.agreement.refresh(at: now) }
        return switch plan {
        case .submit(let spec, let task, let ack):
            try submit(spec, as: task, ack: ack, for: id, at: now)
        case .setPause(let task, let register): try writes.setPause(register, of: task, id, table)
        case .cancel(let task):
            try writes.cancel(
                task, for: id, table, hasHandedOver: false, hasPeers: replica.hasPeers, at: now)
        case .held(let end): [schedules.alarm, .timer(.schedules(.wake), due: end)]
        }
    }
}

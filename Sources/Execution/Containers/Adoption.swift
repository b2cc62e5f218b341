import Model
import Table

/// What becomes of a container that an earlier daemon left behind.
enum Adoption {
    /// Discard the container: it belongs to no attempt of an unfinished task.
    case discard
    /// The program keeps running; the actions update the table and the timers.
    case resume(Allocation, [Action])
    /// The container must be killed, for the allocation's `endCause`.
    case kill(Allocation, because: EndCause)
    /// The container has exited, and its exit event has not been handled yet.
    case ended(Allocation)

    init(
        of container: AdoptedContainer, _ context: ExecutionContext, _ table: TaskTable,
        mutation: NodeMutation?
    ) {
        let id = container.id
        guard let record = table.record(id.task), record.outcome == nil,
            let row = record.attempts.last(where: {
                $0.token == id.token && $0.node == context.node
            })
        else {
            self = .discard
            return
        }
        var allocation = Allocation(adopting: container, row, record.spec, context)
        allocation.claim.spec.checkpoint?.start = record.lastCheckpoint(of: row)
        allocation.claim.preemptionCount = record.preemptionCount(before: id.token)
        allocation.claim.resumeRank(of: record, row, table)
        // A container whose record was unreadable may hold more devices than its task requested.
        let whole = container.devices.filter {
            container.gpuMebibytes == 0 || $0.resource != ResourceCounts.gpu
        }
        allocation.claim.spec.resources.counts =
            mutation.isOn(.forgetsInheritedCounts)
            ? ResourceCounts() : record.spec.resources.counts.covering(whole)
        switch container.state {
        case .started where allocation.endCause != .forfeited:
            self = Adoption.resuming(allocation, age: container.age, row, record, context)
        case .created, .started, .noted, .used, .stopped, .killed, .exitedBeforeStop, .pause:
            // A container that never started does not count as an attempt.
            if container.state == .created { allocation.phase = .creating }
            let cause = allocation.endCause ?? .handedBack
            allocation.endCause = cause
            self = .kill(allocation, because: cause)
        case .exited, .failed, .vanished, .declined: self = .ended(allocation)
        }
    }

    private static func resuming(
        _ allocation: Allocation, age: Duration?, _ row: AttemptRow, _ record: TaskRecord,
        _ context: ExecutionContext
    ) -> Adoption {
        let id = allocation.id
        var allocation = allocation
        // Take the run time from the container's age if known: the wall clock may have changed.
        let runTime = max(age ?? allocation.started.map { context.wallTime - $0 } ?? .zero, .zero)
        var actions: [Action] = [.replicateLog(id)]
        if row.phase < .running {
            // The previous daemon exited before it could report the program's start.
            allocation.started = context.wallTime + (.zero - runTime)
            actions = AttemptReport(allocation, context).row(.running)
        }
        actions += allocation.checkpointing
        if allocation.pauses, !context.isLeaseHeld { actions.append(.container(id, .pause)) }
        guard allocation.endCause == nil else { return .resume(allocation, actions) }
        allocation.runningSince = context.now - min(runTime, TaskUpdate.timeLimitMax)
        allocation.isLimitChanged = record.updates?.answer != nil
        // The earlier daemon may have died before the container heard of the new limit.
        if allocation.isLimitChanged { actions += allocation.timerInside }
        actions += allocation.setTimer(at: context.now)
        if record.isCancelRequested { actions.append(.supervisor(.end(id, because: .canceled))) }
        return .resume(allocation, actions)
    }
}

import Model

/// Routes the actions for containers, checkpoints and logs.
extension Node {
    @inline(never) mutating func perform(_ actions: [Execution.Action]) {
        for action in actions {
            switch action {
            case .common(let action): perform(action)
            case .timer(let timer, let due): timers.insert(.execution(timer), due: due)
            case .table(let event): table(event)
            case .lock(let event): lock(event)
            case .images(let event): images(event)
            case .trees(let command): trees(command)
            case .container(let id, let command): emit(.container(id, command))
            case .store(let command): emit(.blobs(command))
            case .armGuard(let deadline): emit(.armGuard(until: deadline))
            case .confirmGuard(let limit): emit(.confirmGuard(limit))
            case .readLog(let read, let id, let start, let wait):
                emit(.readLog(read, id, start, waitAtMost: wait))
            case .logCopy(let id, let command): emit(.logCopy(id, command))
            case .measure(let query, let id): emit(.measure(query, id))
            case .execSession(let query, let id, let key, let command):
                emit(.execSession(query, id, key, command))
            case .preempted(let preemption):
                dispatcher.scheduler.preempted(preemption, replica.table, at: wallTime)
                emit(.observe(.preempted(preemption)))
            case .stageEnded(let stage, let id, let time):
                emit(.observe(.stageEnded(stage, id, time)))
            case .supervisor(let command): supervisor(command)
            case .checkpoints(let command): execute(.checkpoints(command))
            case .containerEnded(let id, let event): execute(.container(id, event))
            case .replicateLog(let id): perform(executor.logs.replicate(id, at: now))
            case .unleasedContainerEnded:
                perform(executor.lease.armGuardIfSafe(executor.supervisor))
                openSessionIfSafe()
            case .resumeIfHeld(let id):
                perform(executor.lease.resume(id, lock, mutation: configuration.mutation, at: now))
            case .replaceSession: requireSession()
            case .countUsage(let id, let spec, let row): usage.count(id, spec, row)
            case .capacity(let event):
                troubleWatch.note(event, at: now)
                perform(dispatcher.scheduler.handle(event, at: now))
                if case .released = event { perform(executor.supervisor.roomFreed()) }
            case .yielded(let task, let end):
                dispatcher.scheduler.handle(.yielded(task, until: end), at: now)
            case .reconsider(let task): reconsider(task)
            case .wakeRanks: dispatcher.ranks.wake(at: now)
            }
        }
    }

    mutating func execute(_ event: Execution.Event) {
        let actions = executor.handle(
            event, executionContext, replica.table, membership, content, dispatcher.scheduler.voids,
            &queryCounter)
        perform(actions)
    }

    mutating func supervisor(_ command: ContainerSupervisor.Command) {
        execute(.supervisor(command))
    }

    var executionContext: ExecutionContext {
        let isLeaseHeld = lock.holdsLease(at: now)
        var context = ExecutionContext(
            node: id, now: now, clock: clock.wall, isLeaseHeld: isLeaseHeld,
            isQuorumLost: !isLeaseHeld && QuorumLoss(lock, membership) != nil,
            guardDeadline: executor.lease.guardDeadline,
            pressureReports: dispatcher.scheduler.stealer.reportCount,
            storedTrees: content.trees.stored)
        (context.canPause, context.isPoweringOff) = (
            configuration.canPause, lifecycle.isPoweringOff
        )
        context.mutation = configuration.mutation
        return context
    }
}

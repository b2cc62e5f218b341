import Lock
import Model

/// Routes operators' requests, and the steps of draining and leaving.
extension Node {
    @inline(never) mutating func perform(_ actions: [Administration.Action]) {
        for action in actions {
            switch action {
            case .common(let action): perform(action)
            case .persist(let rows, let owner):
                emit(.persist(rows, tickets.issue(for: owner.map { .admin($0) })))
            case .timer(let timer, let due): timers.insert(.admin(timer), due: due)
            case .table(let event): table(event)
            case .lock(let event): lock(event)
            case .trees(let command): trees(command)
            case .end(let id, let cause): supervisor(.end(id, because: cause))
            case .endAllContainers(let cause):
                let unstarted = executor.supervisor.claims { $0.phase == .creating }
                for id in executor.supervisor.claims() {
                    let isWithdrawn = cause == .drained && unstarted.contains(id)
                    supervisor(.end(id, because: isWithdrawn ? .withdrawn : cause))
                }
            case .takeCheckpoint(let id): execute(.checkpoints(.takeNow(id)))
            case .wakeScheduler: dispatcher.scheduler.wake()
            case .drain(let command, let asker): perform(lifecycle.serve(command, for: asker))
            case .cancelHandover:
                content.trees.cancelHandover()
                table(.stay)
            case .abortLeave:
                perform(lifecycle.abortLeave())
                openSessionIfSafe()
                dispatcher.scheduler.wake()
            case .evicted: emit(.observe(.memberChanged(id, .evicted)))
            case .stop(let reason): emit(.stop(reason: reason))
            }
        }
    }

    mutating func continueDraining() {
        let context = Drain.Context(
            supervisor: executor.supervisor, lock: lock, replica: replica, trees: content.trees,
            membership: membership,
            hasSession: !executor.lease.needsSession && lock.mayAcquire && lock.holdsLease(at: now),
            isClaiming: dispatcher.scheduler.stealer.isAsking, wall: wallTime, now: now)
        perform(lifecycle.continueDraining(context))
    }

    /// Continues leaving the cluster once this node has no containers, claims or claim requests.
    mutating func continueLeaving() {
        guard executor.supervisor.isEmpty, !dispatcher.scheduler.stealer.isAsking, !lock.hasClaims
        else { return }
        perform(content.trees.startHandover(at: now))
        guard content.trees.repair.isHandoverOver else { return }
        perform(lifecycle.startHandover(replica, content.trees, membership, at: now))
        perform(lifecycle.finishHandover(replica, membership, at: now))
    }
}

import Lock
import Model

/// Routes the actions for messages to users.
extension Node {
    @inline(never) mutating func perform(_ actions: [Notifications.Action]) {
        for action in actions {
            switch action {
            case .common(let action): perform(action)
            case .table(let event): table(event)
            case .persist(let rows, let ticket):
                emit(.persist(rows, tickets.issue(for: .destinations(ticket))))
            case .post(let id, let destination, let text): emit(.post(id, destination, text))
            }
        }
    }

    var notifyContext: NotifyContext {
        NotifyContext(
            table, dispatcher.ring, nodeName: configuration.name, hasLease: lock.mayAcquire,
            wall: wallTime, at: now)
    }

    mutating func keepNotifier() {
        let failures = notifier.wantsHealth(at: now) ? health(at: now).findings : nil
        perform(notifier.keepHouse(health: failures, notifyContext))
        notifier.findAbsentNodes(dispatcher.scheduler.holders, membership, lock, notifyContext)
        notifier.findIdleGPUs(executor.supervisor.devices, dispatcher, notifyContext)
    }
}

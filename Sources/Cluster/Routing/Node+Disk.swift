import Gossip
import Lock
import Model

/// Routes each disk write's result to the component that waits for it.
extension Node {
    mutating func persisted(_ ticket: PersistTicket) {
        usage.persisted(ticket, isDone: true)
        switch tickets.redeem(ticket) {
        case .table(let ticket): table(.persisted(ticket))
        case .lock(let ticket): lock(.persisted(ticket))
        case .images(let ticket): images(.persisted(ticket, isDone: true))
        case .limits(let ticket): perform(dispatcher.limits.persisted(ticket, failure: nil))
        case .data(let ticket): perform(content.data.persisted(ticket, failure: nil))
        case .destinations(let ticket): perform(notifier.persisted(ticket, failure: nil))
        case .admin(.key(let key)): emit(.keepKey(key))
        case .admin(.drain): perform(lifecycle.drain.store.written(failure: nil))
        case .admin(.client(let request, let reply)): emit(.reply(request, reply))
        case .admin(.membership(let request?)): emit(.reply(request, .joined))
        case .admin(.membership(nil)), nil: break
        }
    }

    mutating func persistFailed(_ ticket: PersistTicket, reason: String) {
        usage.persisted(ticket, isDone: false)
        perform(warnings.writeFailed(reason, at: now))
        content.folders.writeFailed()
        switch tickets.redeem(ticket) {
        case .table(let ticket):
            table(.persistFailed(ticket))
            perform(executor.supervisor.freeDiskSpace())
        case .lock(let ticket): lock(.persistFailed(ticket))
        case .images(let ticket): images(.persisted(ticket, isDone: false))
        case .limits(let ticket): perform(dispatcher.limits.persisted(ticket, failure: reason))
        case .data(let ticket): perform(content.data.persisted(ticket, failure: reason))
        case .destinations(let ticket): perform(notifier.persisted(ticket, failure: reason))
        case .admin(.key(let key)): perform(KeyRotation.saveFailed(key, at: now))
        case .admin(.drain): perform(lifecycle.drain.store.written(failure: reason))
        case .admin(.client(let request, _)): emit(.reply(request, .refused(.writeFailed(reason))))
        case .admin(.membership(let request)):
            membership.stop()
            perform(lifecycle.membershipNotSaved(reason, for: request))
        case nil: break
        }
    }
}

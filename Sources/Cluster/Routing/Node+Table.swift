import Gossip
import Lock
import Model

/// Routes the effects of the task table.
extension Node {
    mutating func apply(_ effect: TableEffect) {
        switch effect {
        case .send(let bytes, let peer, let channel):
            send(PeerMessage.table(bytes[...]).encoded, to: peer, via: channel)
        case .persist(let rows, let ticket): persist(rows, for: .table(ticket))
        case .changed(let task):
            index(task)
            perform(dispatcher.arrays.changed(task, replica.table, at: now))
            dispatcher.schedules.changed(task, replica.table)
            guard table.record(task)?.kind.hasState != false else { break }
            reconsider(task)
            emit(.observe(.taskChanged(task)))
            if let owner = table.record(task)?.kind.principal {
                emit(.observe(.taskChanged(owner)))
            }
        case .stored(let task, let copies):
            perform(dispatcher.writes.stored(task, copies: copies, replica.table))
        case .storedLocally(let task):
            content.folders.taskChanged(task, replica.table)
            perform(executor.supervisor.taskStored(task, replica.table))
            perform(dispatcher.writes.storedLocally(task, replica.table))
            updateClaim(on: task)
            supervisor(.startIfReady(task))
        case .refusedLocally(let task):
            content.folders.taskChanged(task, replica.table)
            let actions = dispatcher.writes.refusedLocally(
                task, hasPeers: replica.hasPeers, at: now)
            perform(actions)
            supervisor(.startIfReady(task))
        case .submitFailed(let task, let reason):
            perform(dispatcher.writes.submissionFailed(task, reason: reason))
        case .collected(let task, let births, let attempts):
            collected(task, births: births, attempts: attempts)
        case .resultsLapsed(let task, let lapse): perform(.resultsLapsed(of: task, lapse))
        case .duplicateSuspected: perform(.foreignChanges)
        case .peerStalled(let peer): perform(.peerStalled(peer, membership))
        }
    }

    /// Removes a collected task's state from every component.
    private mutating func collected(_ task: TaskID, births: [BirthDot], attempts: [FencingToken]) {
        dispatcher.scheduler.trackHolder(of: task, nil, at: now)
        perform(dispatcher.arrays.collected(task, at: now))
        dispatcher.schedules.collected(task)
        perform(dispatcher.ranks.collected(task, replica.table, at: now))
        index(task)
        perform(dispatcher.writes.collected(task, replica.table))
        lock(.collected(births))
        for token in attempts {
            let container = ContainerID(task: task, token: token)
            supervisor(.end(container, because: .forfeited))
        }
        perform(executor.logs.collected(task, attempts: attempts, replica.table))
        emit(.observe(.taskChanged(task)))
    }

    /// Passes a task's record to the components that index it, such as those for trees and logs.
    private mutating func index(_ task: TaskID) {
        perform(content.trees.taskChanged(task, replica.table, at: now))
        content.folders.taskChanged(task, replica.table)
        let record = table.record(task)
        if let record { executor.logs.taskChanged(record) }
        executor.supervisor.taskChanged(task, record, at: now)
        perform(dispatcher.index(task, replica.table, at: now))
        notifier.taskChanged(task, record)
        usageIndex.taskChanged(task, record)
    }
}

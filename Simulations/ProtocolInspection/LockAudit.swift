package import Model

@testable package import Lock
@testable import Raft

/// The end of a task as the lock has committed it.
package struct CommittedClose: Hashable, Sendable {
    /// The task.
    package var task: TaskID
    /// How the task ended.
    package var outcome: TaskOutcome
    /// The token of the claim that closed the task; `nil` if the task was unclaimed.
    package var token: FencingToken?
    /// The dot of the task's submission, if the lock knows it.
    package var birth: BirthDot?
}

/// Reads one replica of the lock, for checks that must not rely on the task table.
package struct LockAudit {
    private let log: ReplicatedLog

    /// Takes a snapshot of a node's replica of the lock.
    package init(_ lock: LockNode) {
        log = lock.log
    }

    /// The task closes that were applied after log index `index`, sorted by task ID.
    ///
    /// The result may also include earlier closes.
    package func closes(after index: UInt64) -> [CommittedClose] {
        let tasks = tasksClosed(after: index) ?? Array(log.table.entries.keys)
        return tasks.sorted().compactMap { task in
            guard case .closed(let outcome, let token, let birth)? = log.table.entries[task]
            else { return nil }
            return CommittedClose(task: task, outcome: outcome, token: token, birth: birth)
        }
    }

    /// The submission dots of all tasks in the lock's table, unordered.
    package var births: [BirthDot] {
        log.table.entries.values.compactMap { entry in
            if case .held(let claim) = entry { claim.birth } else { entry.birthUnlessHeld }
        }
    }

    /// How many intervals the lock needs to store the dots of all collected tasks.
    package var collectedIntervalCount: Int { log.table.collected.count }

    /// The tasks that entries after `index` may have closed; `nil` if that could be any task.
    private func tasksClosed(after index: UInt64) -> [TaskID]? {
        var tasks: [TaskID] = []
        for place in stride(from: index + 1, through: log.engine.appliedIndex, by: 1) {
            guard let content = log.engine.committedContent(at: place) else { return nil }
            guard case .command(let bytes) = content,
                let payload = try? LockEntryPayload(decoding: bytes)
            else { continue }
            for operation in payload.request.operations {
                switch operation {
                case .close(let task, _, _, _): tasks.append(task)
                case .drop(let claim, _): tasks.append(claim.task)
                // These operations can end a session, which can close any of its tasks as lost.
                case .openSession, .expireSession, .forget, .endRecovery, .changeRing: return nil
                default: continue
                }
            }
        }
        return tasks
    }
}

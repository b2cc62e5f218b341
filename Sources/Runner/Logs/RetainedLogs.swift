import Model
import Synchronization

/// The containers whose logs, or copies of logs, are on this node, indexed by task.
///
/// The task table lists only a task's newest attempts, so without this index the logs of older
/// attempts would never be removed.
final class RetainedLogs: Sendable {
    /// How many attempts per task keep their logs here; matches `TaskRecord.Rows`.
    static let attemptsMax = 16

    private let tokens = Mutex<[TaskID: [FencingToken]]>([:])

    /// Records an attempt's log.
    ///
    /// - Returns: If the task now has more than `attemptsMax` logs, its oldest attempt, which is
    ///   dropped from the index.
    func add(_ id: ContainerID) -> ContainerID? {
        tokens.withLock { tokens in
            var known = tokens[id.task] ?? []
            guard !known.contains(id.token) else { return nil }
            known.append(id.token)
            known.sort()
            let isFull = known.count > RetainedLogs.attemptsMax
            let oldest = isFull ? known.removeFirst() : nil
            tokens[id.task] = known
            return oldest.map { ContainerID(task: id.task, token: $0) }
        }
    }

    /// Forgets one attempt's log.
    func forget(_ id: ContainerID) {
        tokens.withLock { tokens in
            let others = tokens[id.task]?.filter { $0 != id.token } ?? []
            tokens[id.task] = others.isEmpty ? nil : others
        }
    }

    /// Forgets the logs of an attempt and of its task's earlier attempts; returns the earlier
    /// attempts' containers.
    func remove(upTo id: ContainerID) -> [ContainerID] {
        tokens.withLock { tokens in
            guard let known = tokens[id.task] else { return [] }
            let later = known.filter { $0 > id.token }
            tokens[id.task] = later.isEmpty ? nil : later
            return known.filter { $0 < id.token }.map { ContainerID(task: id.task, token: $0) }
        }
    }
}

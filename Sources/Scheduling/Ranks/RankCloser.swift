import Model
import Table

/// Closes a task's ranks once the task has ended; until then, a retry may need the ranks.
struct RankCloser: Sendable {
    /// The placeholder outcome of every rank; the real results are in its attempt rows.
    static let outcome = TaskOutcome(kind: .canceled, reason: "its task has ended")
    /// How long a rank waits for its task's record, which a disk failure may have lost.
    static let orphanWait = TableConfiguration.stallWait

    /// When each unclosed rank was first seen without its multi-node task in the table.
    private var orphans: [TaskID: Instant] = [:]
    /// The open ranks whose close is under way.
    private var closing: Set<TaskID> = []

    /// Closes a rank if its task has ended or is gone; call it when the rank or the task changes.
    mutating func review(_ id: TaskID, _ table: TaskTable, at now: Instant)
        -> [Action]
    {
        let since = orphans.removeValue(forKey: id) ?? now
        guard let rank = table.record(id), rank.outcome == nil, let part = rank.spec.ranks?.part
        else {
            closing.remove(id)
            return []
        }
        let task = table.record(part.task)
        if task == nil, !table.isCollected(part.birth), now - since < Self.orphanWait {
            orphans[id] = since
            return []
        }
        guard task == nil || task?.outcome != nil, closing.insert(id).inserted else { return [] }
        return [.closeRank(id, isFirst: task?.latestAttempt?.node == table.node)]
    }

    /// A record has left the table.
    mutating func forget(_ id: TaskID) {
        orphans[id] = nil
        closing.remove(id)
    }
}

import Model
import Table

/// Keeps the logs of collected chunks that were not stored as trees, until their array is
/// collected.
///
/// Logs beyond `countMax`, or from before a restart, expire by the usual log limits.
struct UnstoredLogs: Sendable {
    /// How many logs of one array are remembered.
    static let countMax = 16_384

    /// The chunks whose newest attempt may have output that is not stored as a tree.
    private var rows: [TaskID: (array: TaskID, token: FencingToken)] = [:]
    private var kept: [TaskID: [ContainerID]] = [:]

    /// Handles a change to a task's record.
    mutating func update(_ record: TaskRecord) {
        guard let array = record.spec.chunk?.array, let row = record.latestAttempt else { return }
        let isSafe = record.outputs(of: row.token).log != nil || record.isLogEmpty(of: row.token)
        rows[record.id] = isSafe ? nil : (array, row.token)
    }

    /// Handles the collection of a task's record; returns the logs that are no longer needed.
    mutating func collected(
        _ task: TaskID, attempts: [FencingToken], _ table: TaskTable
    ) -> [ContainerID] {
        var logs = attempts.map { ContainerID(task: task, token: $0) }
        if let (array, token) = rows.removeValue(forKey: task), table.record(array) != nil {
            logs.removeAll { $0.token == token }
            if kept[array]?.count ?? 0 < UnstoredLogs.countMax {
                kept[array, default: []].append(ContainerID(task: task, token: token))
            }
        }
        return logs + (kept.removeValue(forKey: task) ?? [])
    }
}

extension TaskRecord {
    /// An attempt's outputs, from its row or else from the task's outcome.
    func outputs(of token: FencingToken) -> AttemptOutputs {
        let reported = attempts.last { $0.token == token }?.outputs ?? AttemptOutputs()
        guard reported.isEmpty, let close, close.token == token else { return reported }
        return close.outcome.reason.outputs
    }

    /// Whether this is a chunk whose attempt succeeded without writing any output.
    func isLogEmpty(of token: FencingToken) -> Bool {
        guard kind.isFolded else { return false }
        let hasSucceeded =
            attempts.last { $0.token == token }?.phase == .complete
            || close?.token == token && outcome?.kind == .complete
        let outputs = outputs(of: token)
        return hasSucceeded && outputs.log == nil && !outputs.isLogUnstored
    }
}

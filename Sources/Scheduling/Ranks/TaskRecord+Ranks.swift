import Execution
import Model
import Table

extension TaskTable {
    /// The record of the multi-node task that a rank belongs to, if the table has it; `record`
    /// itself if it is not a rank.
    func owner(of record: TaskRecord) -> TaskRecord? {
        record.spec.owningTask.map(self.record) ?? record
    }
}

extension TaskRecord {
    /// Whether this is a rank whose claim belongs to an ended attempt of its task.
    func hasOutlived(_ task: TaskRecord, under token: FencingToken) -> Bool {
        guard isRank, let served = row(token)?.reason.rankZero, let zero = task.latestAttempt
        else { return false }
        return zero.token > served || zero.token == served && zero.phase.isTerminal
    }
}

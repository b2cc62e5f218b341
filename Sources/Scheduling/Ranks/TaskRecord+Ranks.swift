import Execution
import Model
import Table

extension TaskTable {
    /// The task that a rank belongs to, if the table has it; any other record is its own.
    func owner(of record: TaskRecord) -> TaskRecord? {
        record.spec.owningTask.map(self.record) ?? record
    }
}

extension TaskRecord {
    /// Whether this is a rank whose claim serves an attempt of the task that is over.
    func hasOutlived(_ task: TaskRecord, under token: FencingToken) -> Bool {
        guard isRank, let served = row(token)?.reason.rankZero, let zero = task.latestAttempt
        else { return false }
        return zero.token > served || zero.token == served && zero.phase.isTerminal
    }
}

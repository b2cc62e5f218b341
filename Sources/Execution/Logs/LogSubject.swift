import Messaging
package import Model
package import Table

/// Whose log a client asks for.
package enum LogSubject {
    case task(TaskID)
    /// A chunk, which has a row only from its claim until shortly after its end.
    case chunk(ChunkID)

    /// The record of the task or chunk (synthesized if it has no row), and whether it has finished.
    func record(in table: TaskTable) throws(Refusal) -> (TaskRecord, hasEnded: Bool) {
        switch self {
        case .task(let task):
            guard let record = table.record(task) else { throw .noSuchTask(task) }
            return (record, record.state.isTerminal)
        case .chunk(let chunk):
            guard let array = table.record(chunk.array) else { throw .noSuchTask(chunk.array) }
            guard let record = table.chunk(chunk) else {
                throw Refusal(.notFound, "task \(chunk.array) has no chunk \(chunk.number)")
            }
            // Refuse until the chunk's result arrives, or the log would wrongly look empty.
            let hasRun = (record.outcome ?? array.outcome).map { $0.kind == .complete } ?? false
            if hasRun || record.outcome?.kind == .failed,
                table.chunkRow(chunk) == nil, !table.isPaged(chunk)
            {
                throw Refusal(
                    .unavailable,
                    "the result of chunk \(chunk.number) of array \(chunk.array) has not reached "
                        + "this node yet; try again")
            }
            let isStopped = array.outcome != nil && record.latestAttempt == nil
            return (record, record.state.isTerminal || isStopped)
        }
    }
}

import Model
import Table

/// Finds what a member of a sequence, or a schedule's run, starts from (decision 147).
struct Predecessor {
    let table: TaskTable
    let mutation: NodeMutation?

    /// The files of the member or run before this one; `nil` if the task is part of no sequence.
    func files(for spec: TaskSpec) throws(ParentOutputs.Failure) -> CarriedFiles? {
        guard spec.isSequence, let id = spec.chunk?.array ?? spec.owningSchedule else { return nil }
        guard let owner = table.record(id) else { throw .unknown("task \(id) is not on its node") }
        guard owner.spec.continuesFiles else { return nil }
        let outputs =
            if let chunk = spec.chunk {
                try outputs(before: chunk.number, of: owner)
            } else {
                table.continuedRun(of: id)?.outcome?.reason.outputs
            }
        if let failure = outputs?.failure {
            throw .unstored(
                "an earlier member could not store its files (\(failure)); submit the array again")
        }
        return CarriedFiles(outputs ?? AttemptOutputs(), isOfSequence: true)
    }

    /// The outputs of the last chunk below `end` that has run; a retry continues the array that it retries.
    private func outputs(before end: Int, of array: TaskRecord) throws(ParentOutputs.Failure)
        -> AttemptOutputs?
    {
        let retried = array.spec.retried.reversed().compactMap { table.record($0.id) }
        for (record, end) in [(array, end)] + retried.map({ ($0, $0.summary.endOfFinished) }) {
            for number in (0..<end).reversed() {
                guard let outputs = table.outputs(of: ChunkID(array: record.id, number: number))
                else {
                    let hasRun = ![.stopped, .lost].contains(record.summary[number])
                    guard hasRun, !mutation.isOn(.skipsUnknownPredecessor) else { continue }
                    throw .unknown("the result of the member before it is not on its node")
                }
                if outputs.files != nil || outputs.marks != nil || outputs.failure != nil {
                    return outputs
                }
            }
        }
        return nil
    }
}

extension ArraySummary {
    /// The number after the last chunk that was not stopped.
    fileprivate var endOfFinished: Int {
        runs.last { $0.end != .stopped }.map { $0.chunks.upperBound + 1 } ?? 0
    }
}

import Model
import Table

/// Protects an array's outputs from removal while a retry of the array is unfinished, or another
/// task needs that retry's files; and the outputs that a sequence goes on from.
struct RetryPins: Sendable {
    /// For each retry or sequence, the tasks whose outputs it pins.
    private var retried: [TaskID: [TaskID]] = [:]
    /// For each task, how many retries or sequences pin its outputs.
    private var counts: [TaskID: Int] = [:]

    /// Updates which earlier arrays a retry keeps from collection, after its state has changed.
    ///
    /// - Returns: The arrays that may have been pinned or unpinned.
    mutating func update(_ task: TaskID, _ table: TaskTable, areOutputsNeeded: Bool) -> [TaskID] {
        var wanted: [TaskID] = []
        let record = table.record(task)
        if let record, !record.kind.isFolded, record.outcome == nil || areOutputsNeeded {
            wanted = record.spec.retried.map(\.id)
        }
        if let record, record.outcome == nil, record.spec.continuesFiles {
            wanted += [record.isSchedule ? table.continuedRun(of: task)?.id : task].compactMap {
                $0
            }
        }
        let former = retried[task] ?? []
        guard wanted != former else { return [] }
        retried[task] = wanted.isEmpty ? nil : wanted
        for array in wanted { counts[array, default: 0] += 1 }
        for array in former { counts[array] = counts[array].flatMap { $0 > 1 ? $0 - 1 : nil } }
        return former + wanted
    }

    /// Whether a retry needs an array's outputs.
    func contains(_ array: TaskID) -> Bool { counts[array] != nil }
}

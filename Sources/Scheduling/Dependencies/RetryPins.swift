import Model
import Table

/// Which arrays' outputs must stay because a retry of them is open, or gives its files to an open task.
struct RetryPins: Sendable {
    /// The arrays that each such retry continues.
    private var retried: [TaskID: [TaskID]] = [:]
    /// How many of those retries continue each array.
    private var counts: [TaskID: Int] = [:]

    /// Takes a record that has changed, was collected, or whose outputs have begun or ceased to be needed.
    ///
    /// - Returns: The arrays whose pins may have changed.
    mutating func update(_ task: TaskID, _ record: TaskRecord?, areOutputsNeeded: Bool) -> [TaskID]
    {
        var wanted: [TaskID] = []
        if let record, !record.kind.isFolded, record.outcome == nil || areOutputsNeeded {
            wanted = record.spec.retried.map(\.id)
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

import Model
import Table

/// Pins an array's outputs while a retry of it is open, or an open task needs that retry's files.
struct RetryPins: Sendable {
    /// For each pinning retry, the earlier arrays that it continues.
    private var retried: [TaskID: [TaskID]] = [:]
    /// How many retries pin each array.
    private var counts: [TaskID: Int] = [:]

    /// Updates the pins after a change of a record, or of whether its outputs are needed.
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

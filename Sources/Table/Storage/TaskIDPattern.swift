package import Model

/// The beginning or the end of a task's ID, as people shorten it, compared by bits: a table has many
/// IDs, and text of each would take long.
package struct TaskIDPattern {
    /// The IDs that begin so; `nil` when none can.
    package let beginnings: ClosedRange<TaskID>?
    /// The bits of IDs that end so, and which bits these are; `nil` when none can.
    private let end: (bits: Wide128, mask: Wide128)?

    private static let lowest = "00000000-0000-0000-0000-000000000000"
    private static let highest = "ffffffff-ffff-ffff-ffff-ffffffffffff"

    /// Reads part of an ID, in either case; `nil` when no ID has it at an end.
    package init?(_ fragment: String) {
        let count = fragment.count
        guard (1...TaskIDPattern.lowest.count).contains(count) else { return nil }
        let (lowest, highest) = (TaskIDPattern.lowest, TaskIDPattern.highest)
        if let first = TaskID(fragment + lowest.dropFirst(count)),
            let last = TaskID(fragment + highest.dropFirst(count))
        {
            beginnings = first...last
        } else {
            beginnings = nil
        }
        let zeros = lowest.dropLast(count)
        if let bits = TaskID(zeros + fragment), let mask = TaskID(zeros + highest.suffix(count)) {
            end = (bits.value, mask.value)
        } else {
            end = nil
        }
        if beginnings == nil, end == nil { return nil }
    }

    /// Whether the ID ends so.
    package func isEnd(of id: TaskID) -> Bool {
        guard let end else { return false }
        return id.value.low & end.mask.low == end.bits.low
            && id.value.high & end.mask.high == end.bits.high
    }
}

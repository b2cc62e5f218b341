/// The local time for which a schedule has a run.
package struct DueTime: Hashable, Sendable {
    /// What clocks show then.
    package var minute: LocalMinute
    /// Whether they show it for the second time, because they were put back.
    package var isRepeat: Bool

    /// Makes a due time.
    package init(_ minute: LocalMinute, isRepeat: Bool = false) {
        self.minute = minute
        self.isRepeat = isRepeat
    }
}

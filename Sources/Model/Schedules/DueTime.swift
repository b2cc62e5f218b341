/// The local time at which a scheduled run is due.
package struct DueTime: Hashable, Sendable {
    /// The local date and time.
    package var minute: LocalMinute
    /// Whether this is the minute's second occurrence, after clocks were put back.
    package var isRepeat: Bool

    /// Makes a due time.
    package init(_ minute: LocalMinute, isRepeat: Bool = false) {
        self.minute = minute
        self.isRepeat = isRepeat
    }
}

package import Model

extension LocalMinute {
    static let perDay = 1_440

    /// Makes a local time from a valid date and time of day.
    package init(year: Int, month: Int, day: Int, hour: Int = 0, minute: Int = 0) {
        let days = CalendarMonth(year: year, number: month).day(day)
        self.init(Int64(days * Self.perDay + hour * 60 + minute))
    }
}

extension Comparable {
    func clamped(to range: ClosedRange<Self>) -> Self {
        min(max(self, range.lowerBound), range.upperBound)
    }
}

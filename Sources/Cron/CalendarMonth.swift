package import Model

/// A month of the Gregorian calendar; days are counted from 1970-01-01.
///
/// Source: Hinnant, "chrono-Compatible Low-Level Date Algorithms".
struct CalendarMonth {
    let year: Int
    /// 1 for January.
    let number: Int

    static let minutesPerDay = 1_440

    init(year: Int, number: Int) {
        self.year = year
        self.number = number
    }

    /// The month of a day that is not before 1970.
    init(containing day: Int) {
        let (era, dayOfEra) = (day + 719_468).quotientAndRemainder(dividingBy: 146_097)
        let yearOfEra = (dayOfEra - dayOfEra / 1_460 + dayOfEra / 36_524 - dayOfEra / 146_096) / 365
        let dayOfYear = dayOfEra - (365 * yearOfEra + yearOfEra / 4 - yearOfEra / 100)
        let sinceMarch = (5 * dayOfYear + 2) / 153
        number = (sinceMarch + 2) % 12 + 1
        year = era * 400 + yearOfEra + (number <= 2 ? 1 : 0)
    }

    var firstDay: Int {
        let years = number <= 2 ? year - 1 : year
        let leapDays = years / 4 - years / 100 + years / 400
        return years * 365 + leapDays + (153 * ((number + 9) % 12) + 2) / 5 - 719_468
    }

    /// The day of the week on which the month begins; 0 is Sunday.
    var firstWeekday: Int { ((firstDay + 4) % 7 + 7) % 7 }

    var dayCount: Int { next.firstDay - firstDay }

    var next: CalendarMonth { CalendarMonth(year: year + number / 12, number: number % 12 + 1) }

    var previous: CalendarMonth {
        CalendarMonth(year: number == 1 ? year - 1 : year, number: (number + 10) % 12 + 1)
    }
}

extension LocalMinute {
    /// Makes a local time from a valid date and time of day.
    package init(year: Int, month: Int, day: Int, hour: Int = 0, minute: Int = 0) {
        let days = CalendarMonth(year: year, number: month).firstDay + day - 1
        self.init(Int64(days * CalendarMonth.minutesPerDay + hour * 60 + minute))
    }

    /// The date and time, such as `2026-03-29 02:30`.
    package var text: String {
        let written = ZoneRules.utc.instant(of: self).description
        return "\(written.prefix(10)) \(written.dropFirst(11).prefix(5))"
    }
}

extension Comparable {
    func clamped(to range: ClosedRange<Self>) -> Self {
        min(max(self, range.lowerBound), range.upperBound)
    }
}

package import Model

/// The local times that a cron expression matches.
///
/// A query's cost is linear in the months it spans, not in the matches. Only times within
/// `LocalMinute.values` match.
///
/// Source: Debian's crontab(5).
package struct CronExpression: Hashable, Sendable {
    // Each field is a bit set, with bit `n` for value `n`.
    private let minutes: UInt64
    private let hours: UInt64
    private let daysOfMonth: UInt64
    private let months: UInt64
    private let daysOfWeek: UInt64
    /// Whether both day of month and day of week must match, rather than either.
    ///
    /// As in cron, both must if either field starts with `*`, so `*/2` differs from `1-31/2`.
    private let needsBothDays: Bool
    /// Whether the minute or hour field starts with `*`.
    ///
    /// Debian's cron(8) runs such a job again while clocks repeat an hour.
    package let isWildcard: Bool

    private static let nicknames: KeyValuePairs<String, String> = [
        "@hourly": "0 * * * *", "@daily": "0 0 * * *", "@midnight": "0 0 * * *",
        "@weekly": "0 0 * * 0", "@monthly": "0 0 1 * *", "@yearly": "0 0 1 1 *",
        "@annually": "0 0 1 1 *",
    ]

    /// Parses five cron fields or a nickname such as `@daily`; throws if the expression never
    /// matches.
    package init(_ text: String) throws(CronError) {
        let fields = try CronExpression.fields(of: text)
        minutes = try CronField.minute.parse(fields[0])
        hours = try CronField.hour.parse(fields[1])
        daysOfMonth = try CronField.dayOfMonth.parse(fields[2])
        months = try CronField.month.parse(fields[3])
        daysOfWeek = try CronField.dayOfWeek.parse(fields[4])
        needsBothDays = fields[2].first == "*" || fields[4].first == "*"
        isWildcard = fields[0].first == "*" || fields[1].first == "*"
        // Ignore the weekday: any date that exists falls on every weekday in some year.
        let earliestDay = daysOfMonth.trailingZeroBitCount
        let hasDate = (1...12).contains {
            months.has($0) && earliestDay <= CalendarMonth(year: 2000, number: $0).dayCount
        }
        guard hasDate || !needsBothDays else {
            throw CronError("it never matches: month \(fields[3]) has no day \(fields[2])")
        }
    }

    /// The first match after a time.
    package func next(after start: LocalMinute) -> LocalMinute? {
        match(1, after: start)
    }

    /// The last match that is not after a time.
    package func latest(atOrBefore end: LocalMinute) -> LocalMinute? {
        var (month, count) = position(after: end)
        while count == 0, month.year >= 1970 {
            month = month.previous
            count = matchCount(in: month)
        }
        return month.year >= 1970 ? match(at: count - 1, in: month) : nil
    }

    /// The number of matches after `start`, up to and including `end`.
    package func count(after start: LocalMinute, through end: LocalMinute) -> UInt64 {
        guard start < end else { return 0 }
        let (first, last) = (position(after: start), position(after: end))
        var count = last.passed - first.passed
        var month = first.month
        while (month.year, month.number) < (last.month.year, last.month.number) {
            count += matchCount(in: month)
            month = month.next
        }
        return UInt64(count)
    }

    /// The `number`-th match after a time, counted from 1.
    package func match(_ number: UInt64, after start: LocalMinute) -> LocalMinute? {
        // Removed schedules pass a huge `number`; return early rather than scan to year 9999.
        let end = LocalMinute.values.upperBound
        guard number > 0, number <= end - start.value.clamped(to: -1...end) else { return nil }
        var (month, index) = position(after: start)
        index += Int(number) - 1
        while month.year <= 9999 {
            let count = matchCount(in: month)
            if index < count { return match(at: index, in: month) }
            index -= count
            month = month.next
        }
        return nil
    }

    private static func fields(of text: String) throws(CronError) -> [Substring] {
        guard text.utf8.count <= ScheduleSpec.cronSizeBytesMax else {
            throw CronError("it is longer than \(ScheduleSpec.cronSizeBytesMax) bytes")
        }
        if let line = CrontabLine(text) {
            throw CronError(
                "this is a whole crontab line; give only \(String(reflecting: line.times)) as the "
                    + "expression, and \(String(reflecting: line.command)) as the command")
        }
        let fields = text.split { $0 == " " || $0 == "\t" }
        if let first = fields.first, first.hasPrefix("TZ=") || first.hasPrefix("CRON_TZ=") {
            throw CronError("it cannot name a time zone; give the zone with --tz")
        }
        if fields.count == 1, fields[0].first == "@" {
            let name = fields[0].lowercased()
            if let known = nicknames.first(where: { $0.key == name }) {
                return known.value.split(separator: " ")
            }
            let cause =
                name == "@reboot"
                ? "@reboot is not supported, because a cluster has no single boot"
                : "\(String(reflecting: name)) is not a known nickname"
            throw CronError("\(cause); use \(nicknames.map(\.key).joined(separator: ", "))")
        }
        guard fields.count == 5 else {
            let advice =
                switch fields.count {
                case 1: "; in a shell, quote the whole expression"
                case 6, 7: "; leave out the seconds and the year of a Quartz expression"
                default: ""
                }
            throw CronError(
                "expected 5 fields (minute, hour, day of month, month, day of week) or a nickname "
                    + "such as @daily, but found \(fields.count)\(advice)")
        }
        return fields
    }

    private var matchesPerDay: Int { hours.nonzeroBitCount * minutes.nonzeroBitCount }

    private func matchCount(in month: CalendarMonth) -> Int {
        days(in: month).nonzeroBitCount * matchesPerDay
    }

    /// The matching days of a month, with bit 0 for the first.
    private func days(in month: CalendarMonth) -> UInt64 {
        guard months.has(month.number) else { return 0 }
        let sixWeeks = (0..<6).reduce(UInt64(0)) { weeks, _ in weeks << 7 | daysOfWeek }
        let (byWeekday, byDate) = (sixWeeks >> month.firstWeekday, daysOfMonth >> 1)
        return (needsBothDays ? byWeekday & byDate : byWeekday | byDate).below(month.dayCount)
    }

    /// The month of the minute after `time`, and the number of matches in that month before that
    /// minute.
    private func position(after time: LocalMinute) -> (month: CalendarMonth, passed: Int) {
        let following = Int(time.value.clamped(to: -1...LocalMinute.values.upperBound)) + 1
        let (day, rest) = following.quotientAndRemainder(dividingBy: LocalMinute.perDay)
        let month = CalendarMonth(containing: day)
        let (days, today) = (days(in: month), day - month.firstDay)
        var passed = days.below(today).nonzeroBitCount * matchesPerDay
        if days.has(today) {
            passed += hours.below(rest / 60).nonzeroBitCount * minutes.nonzeroBitCount
            if hours.has(rest / 60) { passed += minutes.below(rest % 60).nonzeroBitCount }
        }
        return (month, passed)
    }

    /// One of a month's matches, counted from 0.
    private func match(at index: Int, in month: CalendarMonth) -> LocalMinute {
        let (day, rest) = index.quotientAndRemainder(dividingBy: matchesPerDay)
        let (hour, minute) = rest.quotientAndRemainder(dividingBy: minutes.nonzeroBitCount)
        return LocalMinute(
            year: month.year, month: month.number, day: days(in: month).member(at: day) + 1,
            hour: hours.member(at: hour), minute: minutes.member(at: minute))
    }
}

/// Treats the integer as a bit set.
extension UInt64 {
    fileprivate func has(_ member: Int) -> Bool { self >> member & 1 == 1 }

    fileprivate func below(_ limit: Int) -> UInt64 { self & (1 << limit - 1) }

    fileprivate func member(at index: Int) -> Int {
        (0..<index).reduce(self) { rest, _ in rest & (rest - 1) }.trailingZeroBitCount
    }
}

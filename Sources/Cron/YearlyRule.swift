import Model

/// A zone's daylight saving time as a POSIX `TZ` string, such as `CET-1CEST,M3.5.0,M10.5.0/3`.
///
/// Source: RFC 8536, section 3.3.
struct YearlyRule {
    /// An initial transition to standard time, then the changes in `years`.
    private(set) var transitions: [ZoneRules.Transition] = []
    private var rest: ArraySlice<UInt8>

    private static let years = 1970...2200

    init(_ text: ArraySlice<UInt8>) throws(CronError) {
        rest = text
        skipName()
        let standard = -(try seconds())
        let beginning = WallTime(milliseconds: .min + 1)
        transitions = [ZoneRules.Transition(at: beginning, offsetSeconds: standard)]
        if rest.isEmpty { return }
        skipName()
        let summer = rest.first == UInt8(ascii: ",") ? standard + 3_600 : -(try seconds())
        let (start, end) = (try change(), try change())
        guard rest.isEmpty else { throw .notZoneFile }
        for year in YearlyRule.years {
            for (clock, before, after) in [(start, standard, summer), (end, summer, standard)] {
                let time = WallTime(milliseconds: Int64(clock(year) - before) * 1_000)
                transitions.append(ZoneRules.Transition(at: time, offsetSeconds: after))
            }
        }
    }

    /// Parses `,DATE[/TIME]`; the returned function gives the local time of a year's clock change,
    /// in seconds.
    private mutating func change() throws(CronError) -> (Int) -> Int {
        let day = try date()
        let time = skip("/") ? try seconds() : 7_200
        return { day($0) * 86_400 + time }
    }

    private mutating func date() throws(CronError) -> (Int) -> Int {
        guard skip(",") else { throw .notZoneFile }
        if skip("J") {
            // 29 February is not counted, so day 60 is always 1 March.
            let day = try number(in: 1...365)
            let (month, offset) = day < 60 ? (1, day - 1) : (3, day - 60)
            return { CalendarMonth(year: $0, number: month).firstDay + offset }
        }
        guard skip("M") else {
            let day = try number(in: 0...365)
            return { CalendarMonth(year: $0, number: 1).firstDay + day }
        }
        let monthNumber = try number(in: 1...12)
        guard skip(".") else { throw .notZoneFile }
        let week = try number(in: 1...5)
        guard skip(".") else { throw .notZoneFile }
        let weekday = try number(in: 0...6)
        return { year in
            let month = CalendarMonth(year: year, number: monthNumber)
            let day = (weekday + 7 - month.firstWeekday) % 7 + 7 * (week - 1)
            return month.firstDay + (day < month.dayCount ? day : day - 7)
        }
    }

    /// Reads `[+|-]HOURS[:MINUTES[:SECONDS]]`.
    private mutating func seconds() throws(CronError) -> Int {
        let sign = !skip("+") && skip("-") ? -1 : 1
        var total = try number(in: 0...167) * 3_600
        for unit in [60, 1] where skip(":") { total += try number(in: 0...59) * unit }
        return sign * total
    }

    private mutating func number(in range: ClosedRange<Int>) throws(CronError) -> Int {
        let digits = rest.prefix { (48...57).contains($0) }
        rest = rest.dropFirst(digits.count)
        guard let number = Int(String(decoding: digits, as: UTF8.self)), range.contains(number)
        else { throw .notZoneFile }
        return number
    }

    /// Skips a zone abbreviation, such as `CET` or `<+09>`.
    private mutating func skipName() {
        rest =
            skip("<")
            ? rest.drop { $0 != UInt8(ascii: ">") }.dropFirst()
            : rest.drop { (97...122).contains($0 | 32) }
    }

    private mutating func skip(_ character: Unicode.Scalar) -> Bool {
        guard rest.first == UInt8(ascii: character) else { return false }
        rest = rest.dropFirst()
        return true
    }
}

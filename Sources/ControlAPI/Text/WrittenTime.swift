import Model

/// A date with an optional time of day and offset, as in RFC 3339 and as `date` and `git` print it.
struct WrittenTime {
    /// Midnight of the date, as if in UTC, in milliseconds since 1970.
    private let midnight: Int64
    /// The time of day in milliseconds; `nil` for a date alone.
    private var timeOfDay: Int64?
    /// Milliseconds east of UTC; `nil` when no zone is written.
    private var offset: Int64?

    /// Reads `2026-03-01`, `2026-03-01T09:00`, `2026-03-01 09:00:00.5 +0900` and the like.
    init?(_ text: String) {
        let parts = text.split(maxSplits: 1, omittingEmptySubsequences: false) {
            $0 == "T" || $0 == "t" || $0 == " "
        }
        let date = parts[0].split(separator: "-", omittingEmptySubsequences: false)
        guard date.count == 3, let year = Self.number(date[0], 4, 1...9_999),
            let number = Self.number(date[1], 2, 1...12)
        else { return nil }
        let month = CalendarMonth(year: Int(year), number: Int(number))
        guard let day = Self.number(date[2], 2, 1...Int64(month.dayCount)) else { return nil }
        midnight = Int64(month.day(Int(day))) * 86_400_000
        guard parts.count == 2 else { return }
        let clock = parts[1].prefix { $0.isNumber || $0 == ":" || $0 == "." || $0 == "," }
        let zone = parts[1].dropFirst(clock.count).drop { $0 == " " }
        timeOfDay = Self.timeOfDay(clock)
        offset = Self.offset(zone)
        guard timeOfDay != nil, offset != nil || zone.isEmpty else { return nil }
    }

    /// The instant that was written; `nil` unless the text had a time of day and a UTC offset.
    var absolute: WallTime? { offset == nil ? nil : times(in: .utc).first }

    /// The instants that the text can mean, earliest first; `zone` applies if it has no offset.
    func times(in zone: ClockZone) -> [WallTime] {
        guard let timeOfDay else { return [zone.start(ofDayAt: midnight)] }
        guard let offset else { return zone.times(showing: midnight + timeOfDay) }
        return [WallTime(milliseconds: midnight + timeOfDay - offset)]
    }

    /// Parses a UTC offset (`Z`, `UTC`, `GMT`, `+09:00`, `+0900` or `+09`) into milliseconds.
    private static func offset(_ text: Substring) -> Int64? {
        if ["Z", "UTC", "GMT"].contains(text.uppercased()) { return 0 }
        guard text.first == "+" || text.first == "-",
            let hours = number(text.dropFirst().prefix(2), 2, 0...23)
        else { return nil }
        let rest = text.dropFirst(3)
        let digits = rest.dropFirst(rest.first == ":" ? 1 : 0)
        guard let minutes = rest.isEmpty ? 0 : number(digits, 2, 0...59) else { return nil }
        return (hours * 60 + minutes) * (text.first == "-" ? -60_000 : 60_000)
    }

    /// Parses `10:00`, `10:00:00` or `10:00:00.5` into milliseconds since midnight.
    static func timeOfDay(_ clock: Substring) -> Int64? {
        let halves = clock.split(maxSplits: 1, omittingEmptySubsequences: false) {
            $0 == "." || $0 == ","
        }
        let fields = halves[0].split(separator: ":", omittingEmptySubsequences: false)
        guard (2...3).contains(fields.count), let hour = number(fields[0], 2, 0...23),
            let minute = number(fields[1], 2, 0...59),
            let second = fields.count == 2 ? 0 : number(fields[2], 2, 0...60)
        else { return nil }
        var fraction: Int64 = 0
        if halves.count == 2 {
            let digits = halves[1].prefix(3)
            guard !digits.isEmpty, halves[1].allSatisfy({ ("0"..."9").contains($0) }),
                let value = Int64(digits + String(repeating: "0", count: 3 - digits.count))
            else { return nil }
            fraction = value
        }
        return (hour * 3_600 + minute * 60 + second) * 1_000 + fraction
    }

    private static func number(
        _ text: Substring, _ width: Int, _ range: ClosedRange<Int64>
    ) -> Int64? {
        guard text.count == width, text.allSatisfy({ ("0"..."9").contains($0) }),
            let value = Int64(text), range.contains(value)
        else { return nil }
        return value
    }
}

import Model

/// The timestamps in a container's log.
enum LogTime {
    /// The length of a timestamp with its time zone.
    static let sizeBytes = 35

    /// Parses a time like `2026-11-24T10:00:00.123456789+01:00`; returns the epoch if malformed.
    static func parse(_ text: String) -> WallTime {
        let digits = Array(text.utf8)
        guard digits.count >= 29 else { return WallTime(milliseconds: 0) }
        func number(_ range: Range<Int>) -> Int {
            digits[range].reduce(0) { $0 * 10 + Int($1) - 48 }
        }
        let days = CalendarMonth(year: number(0..<4), number: number(5..<7)).day(number(8..<10))
        let seconds = number(11..<13) * 3_600 + number(14..<16) * 60 + number(17..<19)
        var milliseconds = (days * 86_400 + seconds) * 1_000 + number(20..<23)
        if digits.count >= sizeBytes {
            let shift = (number(30..<32) * 60 + number(33..<35)) * 60_000
            milliseconds += digits[29] == UInt8(ascii: "-") ? shift : -shift
        }
        return WallTime(milliseconds: Int64(milliseconds))
    }
}

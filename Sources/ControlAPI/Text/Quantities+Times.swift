package import Model

extension Quantities {
    /// A point in time: a date with an optional time and offset, seconds since 1970, or a duration
    /// before `now` such as `10m`.
    ///
    /// A date or time without an offset is read in `zone`.
    package static func time(
        _ text: String, now: WallTime, zone: ClockZone = .utc
    ) throws(InvalidInput) -> WallTime {
        let word = trimmed(text)
        if let seconds = Double(word) {
            guard abs(seconds) < 1e12 else { throw noTime(text) }
            return WallTime(milliseconds: Int64(seconds * 1_000))
        }
        if let written = WrittenTime(word) { return try onlyTime(of: written, text, in: zone) }
        // Reject ambiguous Slurm durations: 09:00 looks like a time, 2026-03 like a month.
        guard word.contains("-") == word.contains(":"), let seconds = try? seconds(word) else {
            throw noTime(text)
        }
        return WallTime(milliseconds: now.milliseconds - Int64(seconds * 1_000))
    }

    /// Resolves a written time; throws if daylight saving skips or repeats it.
    static func onlyTime(
        of written: WrittenTime, _ text: String, in zone: ClockZone
    ) throws(InvalidInput) -> WallTime {
        let times = written.times(in: zone)
        guard let first = times.first else {
            throw InvalidInput(
                "\(text) does not exist in the local time zone, because clocks skip it; add an "
                    + "offset such as +01:00, or Z")
        }
        guard times.count == 1 else {
            throw InvalidInput(
                "\(text) occurs twice in the local time zone; use "
                    + times.map { zone.text($0) }.joined(separator: " or "))
        }
        return first
    }

    private static func noTime(_ text: String) -> InvalidInput {
        InvalidInput(
            "\(text) is not a valid time; use a duration ago (10m), "
                + "2026-11-24T10:00:00 with an optional Z or +01:00, or seconds since 1970")
    }
}

package import Model

extension Quantities {
    /// Slurm's names for times of day.
    private static let namedTimes = ["midnight": "00:00", "tomorrow": "00:00", "noon": "12:00"]

    /// When a task is to start: `+90m` or `now+1hour`, the next `22:00`, or a date and time.
    ///
    /// A time without an offset is read in `zone`.
    package static func startTime(
        _ text: String, now: WallTime, zone: ClockZone
    ) throws(InvalidInput) -> WallTime {
        let word = trimmed(text)
        let lowered = word.lowercased()
        if lowered == "now" { return now }
        for prefix in ["+", "now+"] where lowered.hasPrefix(prefix) {
            let delay = try seconds(String(word.dropFirst(prefix.count)))
            return WallTime(milliseconds: now.milliseconds + Int64((delay * 1_000).rounded()))
        }
        if let written = WrittenTime(word) { return try onlyTime(of: written, text, in: zone) }
        let clock = namedTimes[lowered] ?? (word.dropFirst().hasPrefix(":") ? "0" + word : word)
        if let timeOfDay = WrittenTime.timeOfDay(clock[...]) {
            guard let time = zone.next(timeOfDay: timeOfDay, after: now) else {
                throw InvalidInput(
                    "clocks in the local time zone skip the next \(text); use another time")
            }
            return time
        }
        let isDelay = word.last?.isLetter == true && (try? seconds(word)) != nil
        throw InvalidInput(
            "\(text) is not a valid start time; "
                + (isDelay
                    ? "for a delay, write +\(word)"
                    : "use 22:00, 2027-01-31T22:00 with an optional Z or +01:00, or a delay such "
                        + "as +90m"))
    }
}

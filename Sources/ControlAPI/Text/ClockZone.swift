import Glibc
package import Model

/// A time zone in which people read and write times.
package struct ClockZone: Sendable {
    /// Maps a Unix time to the offset in seconds east of UTC.
    private let offset: @Sendable (Int64) -> Int64

    /// Makes a zone from a function that maps Unix time to seconds east of UTC.
    package init(offset: @escaping @Sendable (Int64) -> Int64) {
        self.offset = offset
    }

    /// UTC, the zone of the HTTP API and of JSON.
    package static let utc = ClockZone { _ in 0 }

    /// The zone that `TZ` or else `/etc/localtime` names, exactly as for `date`.
    package static let local = ClockZone { seconds in
        var time = time_t(seconds)
        var fields = tm()
        return localtime_r(&time, &fields) == nil ? 0 : Int64(fields.tm_gmtoff)
    }

    /// A time as RFC 3339 in this zone, such as `2026-03-01T09:00:00+09:00`; `Z` marks UTC.
    package func text(_ time: WallTime, showsMilliseconds: Bool = false) -> String {
        let minutes = offset(time.milliseconds / 1_000) / 60
        let clock = (time + .seconds(minutes * 60)).description.dropLast(showsMilliseconds ? 1 : 5)
        guard minutes != 0 else { return "\(clock)Z" }
        let digits = [abs(minutes) / 60, abs(minutes) % 60].map { $0 < 10 ? "0\($0)" : "\($0)" }
        return "\(clock)\(minutes < 0 ? "-" : "+")\(digits[0]):\(digits[1])"
    }

    /// Converts an API timestamp to this zone; other text is unchanged.
    package func text(_ apiTime: String, showsMilliseconds: Bool = false) -> String {
        guard let written = WrittenTime(apiTime), let time = written.times(in: .utc).first
        else { return apiTime }
        return text(time, showsMilliseconds: showsMilliseconds)
    }

    /// The instants that match a local clock time, earliest first.
    ///
    /// There is none in the hour that daylight saving time skips, and two in the one it repeats.
    func times(showing clockMilliseconds: Int64) -> [WallTime] {
        let seconds = clockMilliseconds / 1_000
        return Set([offset(seconds - 86_400), offset(seconds + 86_400)])
            .filter { offset(seconds - $0) == $0 }
            .map { WallTime(milliseconds: clockMilliseconds - $0 * 1_000) }.sorted()
    }

    /// The next occurrence of a local time of day; `nil` if daylight saving skips it.
    func next(timeOfDay milliseconds: Int64, after now: WallTime) -> WallTime? {
        let day: Int64 = 86_400_000
        let shown = now.milliseconds + offset(now.milliseconds / 1_000) * 1_000
        let today = shown - shown % day + milliseconds
        if let time = times(showing: today).first(where: { $0 > now }) { return time }
        return today > shown ? nil : times(showing: today + day).first
    }

    /// The start of a local day, even if daylight saving skips or repeats midnight.
    func start(ofDayAt clockMilliseconds: Int64) -> WallTime {
        let before = offset(clockMilliseconds / 1_000 - 86_400)
        return times(showing: clockMilliseconds).first
            ?? WallTime(milliseconds: clockMilliseconds - before * 1_000)
    }
}

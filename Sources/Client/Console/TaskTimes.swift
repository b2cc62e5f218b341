import ControlAPI
import Foundation
package import Model

extension WallTime {
    /// The current time on this machine.
    package static var now: WallTime {
        WallTime(milliseconds: Int64(Date().timeIntervalSince1970 * 1_000))
    }

    /// Reads the value of an option such as `--since`: a duration before `now`, or a local time.
    package init?(option name: String, _ text: String?, now: WallTime) throws {
        guard let text else { return nil }
        do {
            self = try Quantities.time(text, now: now, zone: .local)
        } catch {
            throw ClientFailure("--\(name): \(error.description)")
        }
    }

    /// Reads a timestamp of the API.
    package init?(api text: String?) {
        guard let text, let time = try? Quantities.time(text, now: WallTime(milliseconds: 0))
        else { return nil }
        self = time
    }
}

/// Formats durations for display; a negative duration, caused by clock skew, is shown as zero.
package enum DurationText {
    private static let units: [(symbol: String, seconds: Int64)] = [
        ("d", 86_400), ("h", 3_600), ("m", 60), ("s", 1),
    ]

    /// How far away a time is: `in 3h05m` or `2d ago`.
    package static func distance(to time: WallTime, now: WallTime) -> String {
        time > now ? "in \(precise(time - now))" : "\(rough(now - time)) ago"
    }

    /// Formats a duration in its largest unit only, such as `3h`.
    package static func rough(_ duration: Duration) -> String {
        let seconds = duration.components.seconds
        guard let unit = units.first(where: { seconds >= $0.seconds }) else { return "0s" }
        return "\(seconds / unit.seconds)\(unit.symbol)"
    }

    /// Formats a duration in two units, such as `3h05m`; below 10 s, in tenths of a second.
    package static func precise(_ duration: Duration) -> String {
        let seconds = duration.components.seconds
        guard seconds >= 10 else { return String(format: "%.1fs", max(duration / .seconds(1), 0)) }
        for (large, small) in zip(units, units.dropFirst()) where seconds >= large.seconds {
            let rest = seconds % large.seconds / small.seconds
            return "\(rough(duration))\(rest < 10 ? "0" : "")\(rest)\(small.symbol)"
        }
        return rough(duration)
    }
}

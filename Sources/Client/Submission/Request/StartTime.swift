import Console
import ControlAPI
import Model

/// Parses the start time in `--at`, and formats the notice that confirms it.
package enum StartTime {
    /// How far in the past `--at` must be to cause a warning.
    private static let pastMin: Duration = .seconds(60)

    /// Converts a task's start time from the user's notation to the API's.
    package static func resolve(_ text: String?) throws -> String? {
        try RunRequest.reading("--at", text) { (text) throws(InvalidInput) in
            Quantities.text(try Quantities.startTime(text, now: .now, zone: .local))
        }
    }

    /// A notice with the parsed start time, so that the user spots a wrong day or year.
    static func notice(for spec: SpecView, now: WallTime) -> String? {
        guard let time = WallTime(api: spec.notBefore) else { return nil }
        let text = ClockZone.local.text(time)
        if time > now {
            return "the task waits until \(text) (\(DurationText.distance(to: time, now: now)))"
        }
        guard now - time >= pastMin else { return nil }
        return
            "the start time \(text) was \(DurationText.distance(to: time, now: now)), so the task does not wait"
    }
}

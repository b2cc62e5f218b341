import Console
package import ControlAPI
package import Model

/// Formats messages about checkpoints.
package enum CheckpointText {
    /// Formats a checkpoint's time, as in `2027-01-31 22:00:00 (3m ago)`.
    ///
    /// It uses the age that the node reported, if there is one.
    package static func time(of checkpoint: CheckpointView, now: WallTime) -> String {
        let time = WallTime(api: checkpoint.time) ?? now
        let age = checkpoint.ageSeconds.map { .seconds(min(max($0, 0), 1e9)) } ?? (now - time)
        return "\(ClockZone.local.text(time)) (\(DurationText.rough(age)) ago)"
    }

    /// Says which checkpoint an attempt started from, if any.
    static func start(_ began: AttemptStartView) -> String {
        let place =
            began.checkpoint.map { "from the checkpoint of \(ClockZone.local.text($0))" }
            ?? "without a checkpoint"
        return place + (began.message.map { "; \($0)" } ?? "")
    }

    static func warning(_ warning: CheckpointWarningView) -> String {
        "the checkpoint was not stored: \(warning.message)"
    }
}

import ControlAPI
import Model

/// The words in which the client tells of checkpoints.
enum CheckpointText {
    /// Such as `2027-01-31 22:00:00 (3m ago)`; the node's measure of the age outranks this clock.
    static func time(of checkpoint: CheckpointView, now: WallTime) -> String {
        let time = WallTime(api: checkpoint.time) ?? now
        let age = checkpoint.ageSeconds.map { .seconds(min(max($0, 0), 1e9)) } ?? (now - time)
        return "\(ClockZone.local.text(time)) (\(DurationText.rough(age)) ago)"
    }

    /// Where an attempt began.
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

extension StatusPage {
    /// The newest checkpoint, its warning, and where each attempt began.
    var checkpointFields: [Field] {
        guard let folder = task.spec?.checkpoint else { return [] }
        let interval = task.spec?.checkpointEverySeconds.map {
            ", every \(DurationText.precise(.seconds($0)))"
        }
        let newest = task.checkpoint.map {
            "\(CheckpointText.time(of: $0, now: now)), \(StatusPage.size($0.files))"
                + ($0.final ? ", taken at the end of an attempt" : "")
        }
        let none = task.array != nil ? "one for each member" : task.isTerminal ? "none" : "none yet"
        let starts: [Field] = task.attempts.compactMap { attempt in
            attempt.began.map {
                ("Began", "attempt \(attempt.attempt) \(CheckpointText.start($0))")
            }
        }
        return [
            ("Checkpoint", RunLine.quoted(folder) + (interval ?? "")), ("Newest", newest ?? none),
            ("Warning", task.checkpointWarning.map(CheckpointText.warning)),
        ] + starts + [
            ("Copy with", task.checkpoint.map { _ in command("cp", "\(shortID):\(folder)", ".") })
        ]
    }
}

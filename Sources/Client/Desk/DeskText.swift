import ControlAPI

/// The words in which the client tells of a desk, whose user has asked for no checkpoints.
enum DeskText {
    /// Where an attempt began.
    static func start(_ began: AttemptStartView) -> String {
        let place =
            began.checkpoint.map { "with the files as saved at \(ClockZone.local.text($0))" }
            ?? "with the files that were sent"
        return place + (began.caveat == nil ? "" : "; later changes may be missing")
    }

    static func warning(_ warning: CheckpointWarningView) -> String {
        "changed files are only on the task's node for now: \(warning.message)"
    }
}

extension TaskView {
    /// Whether it is a desk without `--checkpoint`.
    var isPlainDesk: Bool { spec?.desk == true && spec?.checkpoint == nil }
}

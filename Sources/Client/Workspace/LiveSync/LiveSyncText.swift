package import ControlAPI

/// Messages about live sync; they avoid the word "checkpoint", which the user has not asked for.
enum LiveSyncText {
    /// Where an attempt began.
    static func start(_ began: AttemptStartView) -> String {
        let place =
            began.checkpoint.map { "with the files as saved at \(ClockZone.local.text($0))" }
            ?? "with the files that were sent"
        return place + (began.caveat == nil ? "" : "; later changes may be missing")
    }

    /// Names the files whose last changes an attempt has not passed on.
    static func unfinished(_ names: String, attempt: Int) -> String {
        "attempt \(attempt) was stopped while it was writing \(names), so those changes are left out"
    }

    static func warning(_ warning: CheckpointWarningView) -> String {
        "changed files are only on the task's node for now: \(warning.message)"
    }
}

extension TaskView {
    /// Whether the task has live sync, but no `--checkpoint`.
    package var hasOnlyLiveSync: Bool { spec?.desk == true && spec?.checkpoint == nil }

    /// Why its latest checkpoint was not stored, in the words for this kind of task.
    package var warningText: String? {
        checkpointWarning.map {
            hasOnlyLiveSync ? LiveSyncText.warning($0) : CheckpointText.warning($0)
        }
    }

    /// Where an attempt began, in the words for this kind of task.
    package func startText(_ began: AttemptStartView) -> String {
        hasOnlyLiveSync ? LiveSyncText.start(began) : CheckpointText.start(began)
    }
}

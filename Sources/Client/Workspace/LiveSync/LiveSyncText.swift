package import ControlAPI

/// Messages about live sync; they avoid the word "checkpoint", since the user did not ask for
/// checkpoints.
enum LiveSyncText {
    static func start(_ began: AttemptStartView) -> String {
        let place =
            began.checkpoint.map { "with the files as saved at \(ClockZone.local.text($0))" }
            ?? "with the files that were sent"
        return place + (began.caveat == nil ? "" : "; later changes may be missing")
    }

    /// The notice for files that an attempt was still writing when it was stopped.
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

    /// Why the latest checkpoint was not stored, worded for live sync where that applies.
    package var warningText: String? {
        checkpointWarning.map {
            hasOnlyLiveSync ? LiveSyncText.warning($0) : CheckpointText.warning($0)
        }
    }

    /// Says which checkpoint or live-synced files an attempt started from.
    package func startText(_ began: AttemptStartView) -> String {
        hasOnlyLiveSync ? LiveSyncText.start(began) : CheckpointText.start(began)
    }
}

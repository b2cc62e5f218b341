import Console
import ControlAPI
import Workspace

extension StatusPage {
    /// The status lines about a task's checkpoints, their warnings, and where attempts resumed.
    var checkpointFields: [Field] {
        guard let folder = task.spec?.checkpoint ?? task.checkpoint?.folder else { return [] }
        let folders = (task.keptCheckpoints.first?.folders ?? [folder]).map(Shell.quoted)
        let interval = task.spec?.checkpointEverySeconds.map {
            ", every \(DurationText.precise(.seconds($0)))"
        }
        let none = task.array != nil ? "one for each member" : task.isTerminal ? "none" : "none yet"
        var fields: [Field] = [
            task.hasOnlyLiveSync
                ? ("Desk", "changed files are stored while it runs")
                : ("Checkpoint", folders.joined(separator: " ") + (interval ?? ""))
        ]
        fields += task.checkpoint.map { keptFields("Newest", $0) } ?? [("Newest", none)]
        fields += task.previousCheckpoint.map { keptFields("Previous", $0) } ?? []
        fields += (task.setAside ?? []).flatMap { keptFields("Set aside", $0) }
        fields.append(("Warning", task.warningText))
        fields.append(("Warning", task.checkpointRemark?.message))
        for attempt in task.attempts {
            guard let began = attempt.began else { continue }
            fields.append(("Began", "attempt \(attempt.attempt) \(task.startText(began))"))
        }
        return fields + suspectFields
    }

    private func keptFields(_ label: String, _ kept: CheckpointView) -> [Field] {
        let remark =
            kept.message.map { "; \($0)" } ?? (kept.final ? ", taken at the end of an attempt" : "")
        let text = "\(CheckpointText.time(of: kept, now: now)), \(UsageText.size(kept.files))"
        guard let name = kept.name else { return [(label, text + remark)] }
        return [
            (label, text + remark), ("  Resume", retryCommand(["--from", name])),
            ("  Copy", command("cp", "--from", name, "\(shortID):", "checkpoint-\(name)/")),
        ]
    }

    private var suspectFields: [Field] {
        guard let suspect else { return [] }
        let failure = "attempt \(suspect.attempt) failed before it changed its checkpoint"
        guard let (name, owner) = suspect.earlier else {
            return [
                ("Notice", "\(failure); if that does not load, no earlier one is kept"),
                ("  Restart", task.isTerminal ? retryCommand(["--fresh"]) : nil),
            ]
        }
        var resume = retryCommand(["--from", name])
        if owner != task.id {
            resume =
                (task.isTerminal ? "" : command("cancel", shortID) + " && ")
                + command("retry", "--from", name, ShortID.of(owner))
        }
        return [
            ("Notice", "\(failure); if that does not load, go back to the one before"),
            ("  Resume", resume),
        ]
    }

    /// A command line that retries the task, and then cancels the original if it is unfinished.
    ///
    /// The cancel comes last because it takes a new checkpoint, which may evict the checkpoint that
    /// the retry should start from. The result is `nil` for an array member that has not ended, or
    /// that succeeded.
    private func retryCommand(_ options: [String]) -> String? {
        guard task.member == nil || task.isTerminal && task.state != .complete else { return nil }
        return command("retry", options + [shortID])
            + (task.isTerminal ? "" : " && " + command("cancel", shortID))
    }
}

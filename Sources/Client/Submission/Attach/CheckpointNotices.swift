import Console
import ControlAPI
import Model
import Synchronization
import Workspace

/// Prints an attached run's checkpoint problems, and where later attempts resume from.
final class CheckpointNotices: Sendable {
    private let told = Mutex<Set<String>>([])
    /// The submitted spec, which affects the notices' wording; kept since some API replies omit it.
    private let spec: SpecView?
    /// Whether the checkpoint folder is a project's default, which not each of its commands uses.
    private let isDefault: Bool

    init(for spec: SpecView? = nil, isDefault: Bool = false) {
        (self.spec, self.isDefault) = (spec, isDefault)
    }

    /// Prints new notices about the task, each cause once per attempt.
    func show(of task: TaskView) {
        for line in lines(about: task) { Output.notice(line) }
    }

    func lines(about task: TaskView) -> [String] {
        var task = task
        task.spec = task.spec ?? spec
        var news: [(key: String, line: String)] = task.attempts.compactMap { attempt in
            guard let began = attempt.began,
                attempt.attempt > 1 || began.checkpoint != nil || began.caveat != nil
            else { return nil }
            return (attempt.token, "attempt \(attempt.attempt) began \(task.startText(began))")
        }
        if let warning = task.checkpointWarning, let line = task.warningText, !isUnused(by: task) {
            news.append(("\(task.attempt) \(warning.cause)", line))
        }
        if let remark = task.checkpointRemark { news.append((remark.cause, remark.message)) }
        for folder in (task.setAside ?? []).reversed() {
            guard let name = folder.name, let cause = folder.message else { continue }
            let line =
                "set the checkpoint of \(ClockZone.local.text(folder.time)) aside as \(name): "
                + "\(cause); to resume from it or copy it, see: client status \(task.id)"
            news.append(("aside \(name)", line))
        }
        return told.withLock { told in
            let lines = news.filter { !told.contains($0.key) }.map(\.line)
            // Remember only the current notices, and the current attempt's warnings.
            told = Set(news.map(\.key) + told.filter { $0.hasPrefix("\(task.attempt) ") })
            return lines
        }
    }

    /// Whether a default folder is empty, and the task has not run long enough to lose by that.
    private func isUnused(by task: TaskView) -> Bool {
        guard isDefault, task.checkpointWarning?.cause == CheckpointFailure.Cause.empty.rawValue,
            let started = WallTime(api: task.started)
        else { return false }
        let interval = task.spec?.checkpointEverySeconds ?? CheckpointSpec.intervalDefault.seconds
        return ((WallTime(api: task.ended) ?? .now) - started).seconds < interval
    }
}

import Cluster
import ControlAPI
import Model

extension Checkpoint {
    /// The user-facing name; derived from the content, so newer checkpoints do not change it.
    var name: String { String(tree.digest.short.prefix(8)) }
}

extension TaskStatus {
    /// The checkpoints that a user can choose: the newest two, plus any that attempts do not resume
    /// from automatically.
    var keptCheckpoints: [Checkpoint] {
        [checkpoint, previousCheckpoint].compactMap { $0 } + setAside.map(\.checkpoint)
    }
}

extension TaskView {
    /// Adds the task's checkpoints and their warnings.
    mutating func addCheckpoints(of task: TaskStatus) {
        guard let spec = task.spec.checkpoint else { return }
        checkpoint = task.checkpoint.map { CheckpointView($0, spec) }
        previousCheckpoint = task.previousCheckpoint.map { CheckpointView($0, spec) }
        setAside = task.setAside.map { CheckpointView($0, spec) }
        checkpointWarning = CheckpointWarningView(of: task)
        checkpointRemark = task.checkpointRemark.map {
            CheckpointWarningView(cause: $0.cause.rawValue, message: $0.message)
        }
    }
}

extension CheckpointView {
    fileprivate init(_ checkpoint: Checkpoint, _ spec: CheckpointSpec) {
        self.init(
            folder: spec.folder, files: TreeView(checkpoint.tree),
            time: Quantities.text(checkpoint.time), final: checkpoint.isFinal)
        (name, token) = (checkpoint.name, "\(checkpoint.token)")
        // With live sync, `folder` is all of `/work` and is not in `folders`, so add it.
        folders = (spec.folders.contains(spec.folder) ? [] : [spec.folder]) + spec.folders
    }

    fileprivate init(_ folder: SetAsideCheckpoint, _ spec: CheckpointSpec) {
        self.init(folder.checkpoint, spec)
        switch folder.cause {
        case .interrupted:
            cause = "interrupted"
            message = "it may hold half a save"
        case .unfetched:
            cause = "unfetched"
            message = "a later attempt could not fetch it, and went on without it"
        }
    }
}

extension CheckpointWarningView {
    /// The task's checkpoint warning; `nil` if there is none, or if the task completed and the
    /// warning is only that its checkpoint folder is now empty.
    init?(of task: TaskStatus) {
        guard let failure = task.checkpointWarning else { return nil }
        if failure.cause == .empty, task.state == .complete, task.checkpoint != nil { return nil }
        self.init(cause: failure.cause.rawValue, message: failure.message)
    }
}

extension AttemptStartView {
    /// The checkpoint that the attempt started from; `nil` if the task takes no checkpoints or the
    /// attempt has no container.
    init?(of attempt: AttemptStatus) {
        guard let start = attempt.start else { return nil }
        self.init(
            checkpoint: start.time.map(Quantities.text), caveat: start.caveat?.rawValue,
            message: start.caveat?.message)
        if let last = attempt.outputs.checkpoint, last.time == start.time { unchanged = true }
    }
}

extension OutputsView {
    /// An attempt's output files, with one entry per rank.
    static func files(of attempt: AttemptStatus, ranks: [RankStatus]) -> [OutputsView] {
        func view(_ outputs: AttemptOutputs, _ attempt: AttemptStatus?, isLost: Bool) -> OutputsView
        {
            var view = OutputsView(
                files: outputs.files.map(TreeView.init), error: outputs.failure,
                lost: isLost && outputs.isEmpty && attempt?.folder == nil ? true : nil)
            if outputs.files == nil { view.kept = KeptFilesView(of: attempt) }
            return view
        }
        return [view(attempt.outputs, attempt, isLost: attempt.phase == .lost)]
            + ranks.dropFirst().map {
                view($0.outputs, $0.attempt, isLost: $0.state == .lost && $0.usage == nil)
            }
    }
}

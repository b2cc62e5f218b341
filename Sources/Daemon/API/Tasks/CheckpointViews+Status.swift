import Cluster
import ControlAPI
import Model

extension CheckpointView {
    /// What the API shows of a task's newest checkpoint; `nil` when it has none.
    init?(of task: TaskStatus) {
        guard let checkpoint = task.checkpoint, let spec = task.spec.checkpoint else { return nil }
        self.init(
            folder: spec.folder, files: TreeView(checkpoint.tree),
            time: Quantities.text(checkpoint.time), final: checkpoint.isFinal)
    }
}

extension CheckpointWarningView {
    /// `nil` when all is well, as it is when a complete task has removed its checkpoints.
    init?(of task: TaskStatus) {
        guard let failure = task.checkpointWarning else { return nil }
        if failure.cause == .empty, task.state == .complete, task.checkpoint != nil { return nil }
        self.init(cause: failure.cause.rawValue, message: failure.message)
    }
}

extension AttemptStartView {
    init(_ start: CheckpointStart) {
        self.init(
            checkpoint: start.time.map(Quantities.text), caveat: start.caveat?.rawValue,
            message: start.caveat?.message)
    }
}

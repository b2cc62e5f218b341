/// A task's newest checkpoint.
package struct CheckpointView: Codable, Hashable, Sendable {
    /// The checkpoint folder, relative to `/work`.
    package var folder: String
    /// The folder and its content, with paths relative to `/work`.
    package var files: TreeView
    /// When it was stored.
    package var time: String
    /// Whether it was taken when its attempt ended.
    package var final: Bool
    /// How long ago it was stored; only where one task is looked at.
    package var ageSeconds: Double?

    enum CodingKeys: String, CodingKey {
        case folder, files, time, final
        case ageSeconds = "age_seconds"
    }

    /// Makes a view.
    package init(folder: String, files: TreeView, time: String, final: Bool) {
        self.folder = folder
        self.files = files
        self.time = time
        self.final = final
    }
}

/// Why a task's latest checkpoint was not stored.
package struct CheckpointWarningView: Codable, Hashable, Sendable {
    /// A fixed word for programs: a `CheckpointFailure.Cause`.
    package var cause: String
    /// What went wrong and what to do, for people.
    package var message: String

    /// Makes a view.
    package init(cause: String, message: String) {
        self.cause = cause
        self.message = message
    }
}

/// Where an attempt of a task with checkpoints began.
package struct AttemptStartView: Codable, Hashable, Sendable {
    /// The time of the checkpoint that was put in place; absent when there was none.
    package var checkpoint: String?
    /// Why it may have begun behind the task's progress: a `CheckpointStart.Caveat`.
    package var caveat: String?
    /// The caveat, for people.
    package var message: String?

    /// Makes a view.
    package init(checkpoint: String?, caveat: String? = nil, message: String? = nil) {
        self.checkpoint = checkpoint
        self.caveat = caveat
        self.message = message
    }
}

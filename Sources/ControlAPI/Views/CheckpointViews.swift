/// A stored state of a task's checkpoint folders.
package struct CheckpointView: Codable, Hashable, Sendable {
    /// The first checkpoint folder, relative to `/work`.
    package var folder: String
    /// The folder and its content, with paths relative to `/work`.
    package var files: TreeView
    /// When it was stored.
    package var time: String
    /// Whether it was taken when its attempt ended.
    package var final: Bool
    /// How long ago it was stored; only where one task is looked at.
    package var ageSeconds: Double?
    /// The word by which `cp` and `retry` choose it; absent before version 0.4.0, as all that follows.
    package var name: String?
    /// All checkpoint folders; `.` stands for the changes in all of `/work`.
    package var folders: [String]?
    /// The fencing token of the attempt that took it, which may be one of a retry's original.
    package var token: String?
    /// Why it is set aside, if it is: `interrupted` or `unfetched`.
    package var cause: String?
    /// That cause, for people.
    package var message: String?

    enum CodingKeys: String, CodingKey {
        case folder, files, time, final, name, folders, token, cause, message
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

/// Why a task's latest checkpoint was not stored, or what is amiss with one that was.
package struct CheckpointWarningView: Codable, Hashable, Sendable {
    /// A fixed word for programs: a `CheckpointFailure.Cause` or a `CheckpointRemark.Cause`.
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
    /// Whether the attempt has ended with no newer checkpoint than that one.
    package var unchanged: Bool?

    /// Makes a view.
    package init(checkpoint: String?, caveat: String? = nil, message: String? = nil) {
        self.checkpoint = checkpoint
        self.caveat = caveat
        self.message = message
    }
}

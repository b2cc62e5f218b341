/// A stored state of a task's checkpoint folders.
package struct CheckpointView: Codable, Hashable, Sendable {
    /// The first checkpoint folder, relative to `/work`.
    package var folder: String
    /// The folder and its content, with paths relative to `/work`.
    package var files: TreeView
    /// When the checkpoint was stored.
    package var time: String
    /// Whether this was taken at the attempt's end.
    package var final: Bool
    /// The checkpoint's age; only in single-task replies.
    package var ageSeconds: Double?
    /// The checkpoint's name for `client cp` and `client retry`.
    package var name: String?
    /// All checkpoint folders; `.` stands for the changes in all of `/work`.
    package var folders: [String]?
    /// The fencing token of the attempt that saved the checkpoint; in a retry, that attempt may
    /// belong to the original task.
    package var token: String?
    /// Why attempts skip this checkpoint, `interrupted` or `unfetched`; absent if they don't.
    package var cause: String?
    /// Why attempts do not resume from this checkpoint, in human-readable form.
    package var message: String?

    enum CodingKeys: String, CodingKey {
        case folder, files, time, final, name, folders, token, cause, message
        case ageSeconds = "age_seconds"
    }

    package init(folder: String, files: TreeView, time: String, final: Bool) {
        self.folder = folder
        self.files = files
        self.time = time
        self.final = final
    }
}

/// Why a task's latest checkpoint was not stored, or a problem with a stored one.
package struct CheckpointWarningView: Codable, Hashable, Sendable {
    /// A stable code: a `CheckpointFailure.Cause` or a `CheckpointRemark.Cause`.
    package var cause: String
    /// What went wrong and what to do, for people.
    package var message: String

    package init(cause: String, message: String) {
        self.cause = cause
        self.message = message
    }
}

/// The checkpoint that an attempt started from.
package struct AttemptStartView: Codable, Hashable, Sendable {
    /// The time of the restored checkpoint, if any.
    package var checkpoint: String?
    /// Why the attempt may have lost earlier progress: a `CheckpointStart.Caveat`.
    package var caveat: String?
    /// A human-readable warning about the checkpoint that the attempt started from.
    package var message: String?
    /// Whether the attempt ended without a newer checkpoint.
    package var unchanged: Bool?

    package init(checkpoint: String?, caveat: String? = nil, message: String? = nil) {
        self.checkpoint = checkpoint
        self.caveat = caveat
        self.message = message
    }
}

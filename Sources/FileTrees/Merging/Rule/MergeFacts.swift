/// The history of a local file.
struct Standing: Equatable {
    /// Where a local file has come from.
    enum Origin {
        case absent
        /// A task that started from this task's outputs.
        case laterStep
        /// Another member or rank of this task.
        case sibling
        case thisAttempt, otherAttempt
        /// A parent step, the task that this one retries, or an earlier run of its schedule.
        case ancestor
        /// Any other download.
        case download
        /// The user, who sent it to this task; Git does not ignore it, and it is writable.
        case upload
        case user

        var isThisTask: Bool { self == .thisAttempt || self == .otherAttempt }
    }

    let origin: Origin
    /// Whether the file has changed since the task's first submission.
    let hasChanged: Bool
    /// Whether even an upload or another task's download is backed up, as in the home.
    let isProtected: Bool
    let isForced: Bool

    init(
        _ origin: Origin, hasChanged: Bool = false, isProtected: Bool = false,
        isForced: Bool = false
    ) {
        (self.origin, self.hasChanged) = (origin, hasChanged)
        (self.isProtected, self.isForced) = (isProtected, isForced)
    }
}

/// What a task has done to its version of a file.
enum TaskWork {
    /// Nothing: it is an unchanged input.
    case input
    /// It has passed on a parent's file, or an earlier round has offered the same content.
    case repeated
    case written
}

/// All that `MergeRule` knows of one path: of the local file, and of the task's version.
///
/// A fact never changes once it has been read.
protocol MergeFacts {
    var local: Standing { get }
    var work: TaskWork { get }
    /// Whether the task's version is a journal, whose database was saved under another name.
    var followsDatabase: Bool { get }
    /// The conflict to report, if the two versions are of different kinds.
    var kindClash: MergeConflict.Reason? { get }
    /// Whether the local entry is a known file or link, which may give way to another kind.
    var mayChangeKind: Bool { get }
    /// Whether the local file has content, and an interrupted attempt's version is empty.
    var isEmptyPartial: Bool { get }
    /// Whether the task's version is a journal with rows.
    var bringsRows: Bool { get }
    /// Whether the task has changed Git's `HEAD`, a branch or the stash.
    var hasChangedGit: Bool { get }

    /// Why the local file must stay whatever its history, or why a withheld database's journal must not come.
    var sparing: Sparing? { get }
    /// Whether the local file is the final result of another member, or of a task that this one has not seen.
    var isOthersResult: Bool { get }

    // MARK: Costly facts

    /// Whether both versions are the file that was sent, followed by whole lines.
    var addsUp: Bool { get }
    /// Whether the task's version is one that `--sync` has sent, or that the user has had before an edit.
    var isEcho: Bool { get }
    /// Whether the local file has the content that was sent, whatever has happened to it since.
    var isAsSent: Bool { get }
    /// Whether both versions have the same content.
    func isEqual() throws(FileTreeError) -> Bool
    /// Whether the file or one of its companions, such as a journal, is locked or has changed.
    var isSetInUse: Bool { get }
    /// Whether the local file is a journal with rows that the task never saw.
    var isUnsentJournal: Bool { get }
    /// Whether local companions do not fit the task's version.
    var hasStaleCompanions: Bool { get }
    /// Whether the task's version is a database whose journals replace local ones.
    var displacesJournals: Bool { get }
    /// Whether a program on this machine has the local file open for writing.
    var isOpenForWriting: Bool { get }
    /// Whether the local file is an earlier scheduled run's, and both versions extend the one that was sent.
    var hasDiverged: Bool { get }
}
